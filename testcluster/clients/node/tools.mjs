// @ts-check
// Each tool for schemas rebuilds a table to which rows refer with ON DELETE actions, in the cluster and in a file. Both must
// end with the same rows. The tests need a cluster of their own. A POST to RSQLD_SET_URL is `rsqld set` with its body.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import test, { afterEach, beforeEach } from "node:test";
import { createClient } from "@libsql/client";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { urls } from "./cluster.mjs";

const cluster = urls[0];
let dir = "", file = "";

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "rsqld-tools-"));
  file = "file:" + join(dir, "plain.sqlite");
});

afterEach(async () => {
  rmSync(dir, { recursive: true });
  await using(cluster, async (client) => {
    const { rows } = await client.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'");
    await client.migrate(rows.map((row) => `DROP TABLE "${row.name}"`));
  });
});

/** @template T @param {string} url @param {(client: import("@libsql/client").Client) => Promise<T>} use */
async function using(url, use) {
  const client = createClient({ url });
  return use(client).finally(() => client.close());
}

const execute = (/** @type {string} */ url, /** @type {string} */ sql) => using(url, (client) => client.executeMultiple(sql));

const users = "INSERT INTO user(id) VALUES (1), (2);";
const references = "UPDATE user SET boss = 1 WHERE id = 2; INSERT INTO post VALUES (1, 1), (2, 2); INSERT INTO note VALUES (1, 2);";

/** rowsOf returns the rows of all tables. @param {string} url */
const rowsOf = (url) => using(url, async (client) =>
  (await client.batch(["user", "post", "note"].map((table) => `SELECT * FROM ${table} ORDER BY id`), "read")).map((result) => result.rows));

/** equalsFile compares the cluster with the file after a rebuild, by a row with the new default. @param {number} posts */
async function equalsFile(posts) {
  for (const url of [file, cluster]) await execute(url, "INSERT INTO user(id) VALUES (3)");
  const want = await rowsOf(file);
  assert.deepEqual([want[0].map((row) => row.role), want[1].length], [["old", "old", "new"], posts]);
  assert.deepEqual(await rowsOf(urls[1]), want);
}

/** set is `rsqld set`. @param {string} setting */
async function set(setting) {
  const answer = await fetch(String(process.env.RSQLD_SET_URL), { method: "POST", body: setting });
  assert.ok(answer.ok, await answer.text());
}

/** kit runs drizzle-kit and returns its output. Its exit code does not report errors. @param {string} role @param {string[]} args */
function kit(role, ...args) {
  const { stdout, stderr } = spawnSync("npx", ["--offline", "drizzle-kit", ...args, "--dialect=sqlite", "--schema=cascade.mjs"],
    { env: { ...process.env, DEFAULT_ROLE: role }, encoding: "utf8" });
  return stdout + stderr;
}

const push = (/** @type {string} */ url, /** @type {string} */ role) => kit(role, "push", `--url=${url}`);

test("drizzle-kit push is refused, and works with the recipe of the manual", async () => {
  for (const url of [file, cluster]) {
    assert.match(push(url, "old"), /Changes applied/);
    await execute(url, users + references);
  }
  assert.match(push(cluster, "new"), /rsqld set sql\.foreign_keys\.default=off/);
  assert.deepEqual(await rowsOf(cluster), await rowsOf(file));

  await execute(cluster, "DROP TABLE __new_user");
  await set("sql.foreign_keys.default=off");
  for (const url of [file, cluster]) assert.match(push(url, "new"), /Changes applied/);
  await set("sql.foreign_keys.default=");
  await equalsFile(2);

  for (const url of [file, cluster]) await execute(url, "DELETE FROM user WHERE id = 2");
  assert.deepEqual(await rowsOf(cluster), await rowsOf(file), "the actions are executed again");
});

test("drizzle-kit push works if no row refers to the table", async () => {
  for (const url of [file, cluster]) {
    assert.match(push(url, "old"), /Changes applied/);
    await execute(url, users);
    assert.match(push(url, "new"), /Changes applied/);
  }
  await equalsFile(0);
});

test("migrations of Drizzle", async () => {
  const migrationsFolder = relative(".", join(dir, "migrations")); // drizzle-kit takes no absolute path
  for (const role of ["old", "new"]) {
    assert.match(kit(role, "generate", `--out=${migrationsFolder}`), /Your SQL migration file/);
    for (const url of [file, cluster]) {
      await using(url, (client) => migrate(drizzle(client), { migrationsFolder }));
      if (role === "old") await execute(url, users + references);
    }
  }
  await equalsFile(2);
});

/** prismaSchema returns the schema of cascade.mjs for Prisma. @param {string} role */
const prismaSchema = (role) => ({ files: [{ path: "schema.prisma", content: `
  datasource db {
    provider = "sqlite"
  }
  model user {
    id    Int    @id
    role  String @default("${role}")
    boss  Int?
    above user?  @relation("staff", fields: [boss], references: [id], onDelete: Cascade)
    staff user[] @relation("staff")
    posts post[]
    notes note[]
  }
  model post {
    id     Int  @id
    author Int
    user   user @relation(fields: [author], references: [id], onDelete: Cascade)
  }
  model note {
    id     Int   @id
    author Int?
    user   user? @relation(fields: [author], references: [id], onDelete: SetNull)
  }` }] });

// The command prisma downloads its engine for schemas. This is the same engine as WebAssembly, which uses the adapter for libSQL.
test("migrations of Prisma", async () => {
  const { PrismaLibSql } = await import("@prisma/adapter-libsql");
  const { bindMigrationAwareSqlAdapterFactory } = await import("@prisma/driver-adapter-utils");
  const glue = await import("@prisma/schema-engine-wasm/schema_engine_bg");
  const code = readFileSync("node_modules/@prisma/schema-engine-wasm/schema_engine_bg.wasm");
  const { instance } = await WebAssembly.instantiate(code, { "./schema_engine_bg.js": /** @type {any} */ (glue) });
  Reflect.get(glue, "__wbg_set_wasm")(instance.exports);
  /** @type {Function} */ (instance.exports.__wbindgen_start)();

  const filters = { externalTables: [], externalEnums: [] };
  for (const url of [file, cluster]) {
    /** @type {import("@prisma/schema-engine-wasm").SchemaEngine} */
    const engine = await Reflect.get(glue, "SchemaEngine").new({ datamodels: undefined }, () => {}, bindMigrationAwareSqlAdapterFactory(new PrismaLibSql({ url })));
    /** @type {import("@prisma/schema-engine-wasm").MigrationList} */
    const migrationsList = { baseDir: dir, lockfile: { path: "migration_lock.toml", content: null }, shadowDbInitScript: "", migrationDirectories: [] };
    for (const role of ["old", "new"]) {
      const path = `${migrationsList.migrationDirectories.length}_${role}`;
      const { stdout: migrationScript } = await engine.diff({
        from: role === "old" ? { tag: "empty" } : { tag: "schemaDatamodel", ...prismaSchema("old") },
        to: { tag: "schemaDatamodel", ...prismaSchema(role) }, script: true, exitCode: null, filters,
      });
      assert.match(String(migrationScript), role === "old" ? /CREATE TABLE "user"/ : /DROP TABLE "user"/);
      migrationsList.migrationDirectories.push({ path, migrationFile: { path: "migration.sql", content: { tag: "ok", value: String(migrationScript) } } });
      assert.deepEqual((await engine.applyMigrations({ migrationsList, filters })).appliedMigrationNames, [path]);
      if (role === "old") await execute(url, users + references);
    }
  }
  await equalsFile(2);
});
