// @ts-check
// Each further package for libSQL creates a table, writes and reads it, reports a violated constraint, and rolls a transaction back.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import test from "node:test";
import { promisify } from "node:util";
import { createClient } from "@libsql/client";
import { untilCommitted, urls } from "./cluster.mjs";

const require = createRequire(import.meta.url);
const create = (/** @type {string} */ table) => `CREATE TABLE ${table}(id INTEGER PRIMARY KEY, name TEXT UNIQUE)`;
const abandoned = new Error("abandoned");

/** holds reads the names in a table with another client at another node. @param {string} table @param {string[]} names */
async function holds(table, names) {
  const client = createClient({ url: urls[1] });
  assert.deepEqual((await client.execute(`SELECT name FROM ${table} ORDER BY id`)).rows.map((row) => row.name), names);
  client.close();
}

/** rolledBack runs a transaction that throws abandoned. @param {() => Promise<unknown>} transaction */
const rolledBack = (transaction) => assert.rejects(untilCommitted(transaction), abandoned);

test("libsql, which contains the client for Rust", async () => {
  const { default: Database } = await import("libsql");
  const db = new Database(urls[0]);
  db.exec(create("rust"));
  // A statement that was prepared outside of a transaction closes its stream, which ends a transaction.
  const insert = (/** @type {string} */ name) => db.prepare("INSERT INTO rust(name) VALUES (?)").run(name);
  assert.equal(insert("Zürich").changes, 1);
  assert.throws(() => insert("Zürich"), /UNIQUE/);
  await rolledBack(async () => db.transaction(() => { insert("Bern"); throw abandoned; })());
  assert.deepEqual(db.prepare("SELECT * FROM rust").all(), [{ id: 1, name: "Zürich" }]);
  db.close();
  await holds("rust", ["Zürich"]);
});

test("@tursodatabase/serverless", async () => {
  const { connect } = await import("@tursodatabase/serverless");
  const db = connect({ url: urls[0] });
  await db.exec(create("serverless"));
  const insert = await db.prepare("INSERT INTO serverless(name) VALUES (?)");
  assert.equal((await insert.run(["Zürich"])).changes, 1);
  await assert.rejects(insert.run(["Zürich"]), /UNIQUE/);
  await rolledBack(db.transaction(async () => { await insert.run(["Bern"]); throw abandoned; }));
  assert.equal((await (await db.prepare("SELECT * FROM serverless")).get()).name, "Zürich");
  await db.close();
  await holds("serverless", ["Zürich"]);
});

test("libsql-stateless-easy", async () => {
  const db = (await import("libsql-stateless-easy")).createClient({ url: urls[0] });
  await db.execute(create("stateless"));
  const insert = (/** @type {string} */ name) => ({ sql: "INSERT INTO stateless(name) VALUES (?)", args: [name] });
  assert.equal((await db.execute(insert("Zürich"))).rowsAffected, 1);
  await assert.rejects(db.batch([insert("Bern"), insert("Zürich")], "write"), /UNIQUE/);
  assert.equal((await db.execute("SELECT name FROM stateless")).rows[0].name, "Zürich");
  await holds("stateless", ["Zürich"]);
});

// The adapter is called as Prisma's client calls it. The program that generates this client downloads parts of itself.
test("@prisma/adapter-libsql", async () => {
  const { PrismaLibSql } = await import("@prisma/adapter-libsql");
  const db = await new PrismaLibSql({ url: urls[0] }).connect();
  /** @param {string} sql @param {string[]} args @returns {Parameters<typeof db.queryRaw>[0]} */
  const query = (sql, ...args) => ({ sql, args, argTypes: args.map(() => ({ scalarType: "string", arity: "scalar" })) });
  const insert = "INSERT INTO prisma(name) VALUES (?)";
  await db.executeScript(create("prisma"));
  assert.equal(await db.executeRaw(query(insert, "Zürich")), 1);
  await assert.rejects(db.executeRaw(query(insert, "Zürich")), /unique/i);
  await untilCommitted(async () => {
    const tx = await db.startTransaction();
    await tx.executeRaw(query(insert, "Bern")).finally(() => tx.rollback());
  });
  assert.deepEqual((await db.queryRaw(query("SELECT name FROM prisma"))).rows, [["Zürich"]]);
  await db.dispose();
  await holds("prisma", ["Zürich"]);
});

test("@mikro-orm/libsql", async (t) => {
  const { EntitySchema, MikroORM, UniqueConstraintViolationException } = await import("@mikro-orm/libsql");
  /** @type {import("@mikro-orm/libsql").EntitySchema<{id: number, name: string}>} */
  const City = new EntitySchema({ name: "Mikro", properties: { id: { type: "integer", primary: true }, name: { type: "text" } } });
  const orm = await MikroORM.init({ dbName: urls[0], entities: [City] }), em = orm.em.fork();
  t.after(() => orm.close());
  await em.execute(create("mikro"));
  await em.insert(City, { id: 1, name: "Zürich" });
  await assert.rejects(em.insert(City, { id: 2, name: "Zürich" }), UniqueConstraintViolationException);
  await rolledBack(() => em.transactional(async (tx) => { await tx.insert(City, { id: 2, name: "Bern" }); throw abandoned; }));
  assert.equal((await em.findOneOrFail(City, 1)).name, "Zürich");
  await holds("mikro", ["Zürich"]);
});

test("typeorm", async (t) => {
  const { DataSource, EntitySchema } = await import("typeorm");
  /** @type {import("typeorm").EntitySchema<{id: number, name: string}>} */
  const City = new EntitySchema({ name: "typeorm", columns: { id: { type: "integer", primary: true, generated: true }, name: { type: "text" } } });
  // TypeORM takes the database for a path, and creates its directory.
  const driver = function () { return new (require("libsql"))(urls[0]); };
  const db = await new DataSource({ type: "better-sqlite3", driver, database: ":memory:", entities: [City] }).initialize();
  t.after(() => db.destroy());
  await db.query(create("typeorm"));
  await db.manager.insert(City, { name: "Zürich" });
  await assert.rejects(db.manager.insert(City, { name: "Zürich" }), /UNIQUE/);
  await rolledBack(() => db.transaction(async (tx) => { await tx.insert(City, { name: "Bern" }); throw abandoned; }));
  assert.deepEqual(await db.manager.find(City), [{ id: 1, name: "Zürich" }]);
  await holds("typeorm", ["Zürich"]);
});

test("sequelize with @libsql/sqlite3", async (t) => {
  const { DataTypes, Sequelize } = await import("sequelize");
  const sqlite3 = require("@libsql/sqlite3");
  // Sequelize takes the storage for a path, and creates its directory unless the mode forbids that.
  const db = new Sequelize({ dialect: "sqlite", dialectModule: sqlite3, storage: urls[0], dialectOptions: { mode: sqlite3.OPEN_READWRITE }, logging: false });
  t.after(() => db.close());
  const City = db.define("city", { name: DataTypes.TEXT }, { tableName: "sequelize", timestamps: false });
  await db.query(create("sequelize"));
  await City.create({ name: "Zürich" });
  await assert.rejects(City.create({ name: "Zürich" }), (error) => /UNIQUE/.test(Reflect.get(Object(error), "parent")));
  await rolledBack(() => db.transaction(async (transaction) => { await City.create({ name: "Bern" }, { transaction }); throw abandoned; }));
  assert.deepEqual(await City.findAll({ raw: true }), [{ id: 1, name: "Zürich" }]);
  await holds("sequelize", ["Zürich"]);
});

test("@libsql/knex-libsql", async (t) => {
  const { default: knex } = await import("knex");
  const db = knex({ client: require("@libsql/knex-libsql"), connection: { filename: urls[0] }, useNullAsDefault: true });
  t.after(() => db.destroy());
  await db.schema.createTable("knex", (table) => { table.increments(); table.text("name").unique(); });
  await db("knex").insert({ name: "Zürich" });
  await assert.rejects(async () => db("knex").insert({ name: "Zürich" }), /UNIQUE/);
  await rolledBack(() => db.transaction(async (tx) => { await tx("knex").insert({ name: "Bern" }); throw abandoned; }));
  assert.deepEqual(await db("knex").pluck("name"), ["Zürich"]);
  await holds("knex", ["Zürich"]);
});

test("drizzle-kit push", async () => {
  const push = ["drizzle-kit", "push", "--dialect=sqlite", "--schema=kit.mjs", "--tablesFilter=kit", `--url=${urls[0]}`];
  assert.match((await promisify(execFile)("npx", ["--offline", ...push])).stdout, /Changes applied/);
  await holds("kit", []);
});
