// @ts-check
import { execFileSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { bindMigrationAwareSqlAdapterFactory } from "@prisma/driver-adapter-utils";
import * as glue from "@prisma/schema-engine-wasm/schema_engine_bg";
import { nameColumn } from "../contract.mjs";

// The command prisma would download its engine for schemas. This is the same engine as WebAssembly.
const code = readFileSync("node_modules/@prisma/schema-engine-wasm/schema_engine_bg.wasm");
const { instance } = await WebAssembly.instantiate(code, { "./schema_engine_bg.js": /** @type {any} */ (glue) });
Reflect.get(glue, "__wbg_set_wasm")(instance.exports);
/** @type {Function} */ (instance.exports.__wbindgen_start)();

/** @param {number} version @param {string} name */
const schema = (version, name) => `
  datasource db {
    provider = "sqlite"
  }
  generator client {
    provider = "prisma-client-js"
    output   = "client"
  }
  model account {
    id      Int @id
    ${name} String?
    balance Int @default(${version})
    entries entry[]
  }
  model entry {
    id      Int @id
    account Int
    parent  account @relation(fields: [account], references: [id], onDelete: Cascade)
  }`;

const documentModel = `
  model document {
    id    Int @id @default(autoincrement())
    label String
    body  String
    data  Bytes
  }`;

/** @param {string} dir */
function generate(dir) {
  writeFileSync(join(dir, "schema.prisma"), schema(1, "name") + documentModel);
  symlinkSync(resolve("node_modules"), join(dir, "node_modules"));
  // With these variables it downloads no engine, and looks for no update.
  const env = { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: "/usr/bin/true", CHECKPOINT_DISABLE: "1" };
  execFileSync(resolve("node_modules/.bin/prisma"), ["generate", "--no-hints"], { cwd: dir, env, stdio: "pipe" });
}

/** @param {any} db @returns {import("../contract.mjs").Statements} */
const statements = (db) => ({
  add: (id, increment) => db.account.update({ where: { id }, data: { balance: { increment } }, select: { id: true } }),
  log: (id) => db.entry.create({ data: { id, account: 1 } }),
});

// By default, Prisma ends a transaction after 5 s, and waits 2 s for its beginning.
const limits = { maxWait: 30_000, timeout: 30_000 };

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken, path, dir }) {
  if (path) generate(dir);
  const { PrismaClient } = await import(join(dir, "client/index.js"));
  const adapter = new PrismaLibSql({ url, authToken }), db = new PrismaClient({ adapter });
  /** @type {import("@prisma/schema-engine-wasm").SchemaEngine} */
  const engine = await Reflect.get(glue, "SchemaEngine")
    .new({ datamodels: undefined }, () => {}, bindMigrationAwareSqlAdapterFactory(adapter));
  /** @type {import("@prisma/schema-engine-wasm").MigrationList} */
  const migrationsList = {
    baseDir: dir, lockfile: { path: "migration_lock.toml", content: null }, shadowDbInitScript: "",
    migrationDirectories: [],
  };
  return {
    ...statements(db),
    accounts: () => db.account.findMany({ select: { balance: true }, orderBy: { id: "asc" } }),
    // Only a raw query takes a number for a text column.
    store: ({ label, body, data }) => (typeof label === "number" ?
      db.$executeRaw`INSERT INTO document VALUES (NULL, ${label}, ${body}, ${data})` :
      db.document.create({ data: { label, body, data } })),
    documents: (label) => (typeof label === "number" ?
      db.$queryRaw`SELECT * FROM document WHERE label = ${label} ORDER BY id` :
      db.document.findMany({ where: { label }, orderBy: { id: "asc" } })),
    transaction: (work) => db.$transaction((/** @type {unknown} */ tx) => work(statements(tx)), limits),
    async migrate(version) {
      const filters = { externalTables: [], externalEnums: [] };
      /** @param {number} v @returns {import("@prisma/schema-engine-wasm").DiffTarget} */
      const model = (v) => (v === 0 ? { tag: "empty" } :
        { tag: "schemaDatamodel", files: [{ path: "schema.prisma", content: schema(v, nameColumn(version)) }] });
      const from = model(version - 1), to = model(version);
      const { stdout } = await engine.diff({ from, to, script: true, exitCode: null, filters });
      // Prisma detects no renaming, so its users add it to the script.
      const value = (version === 3 ? "ALTER TABLE account RENAME name TO title;\n" : "") + stdout;
      migrationsList.migrationDirectories.push({
        path: String(version), migrationFile: { path: "migration.sql", content: { tag: "ok", value } },
      });
      await engine.applyMigrations({ migrationsList, filters });
    },
  };
}
