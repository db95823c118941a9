// The environment is that of production. One table of what tests do runs against Go, sqlite3 and the four ORMs.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, realpathSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { Database } from "@rsqld/sqlite3";
import { dialect } from "@rsqld/sqlite3/kysely";
import { dataSource } from "@rsqld/sqlite3/typeorm";
import { clients, useAll } from "./clients.mjs";
import { call, column, start } from "./helpers.mjs";

const { cluster, newURL } = await start(), url = newURL(), real = new Database(url);
const token = URL.parse(url).searchParams.get("authToken"), dsn = `rsqld://${token}@${cluster.nodes[0].address}`;
const root = realpathSync(cluster.dir), app = join(root, "app"), scratch = join(root, "ann's scratch");
const script = join(import.meta.dirname, "clients.mjs"), run = promisify(execFile);
for (const dir of [app, scratch]) mkdirSync(dir);
symlinkSync(app, join(root, "current"));
await call(real, "exec", "CREATE TABLE t(client)");

const entries = (file) => `${file}=${dsn};${file}=${url}`;
const production = `${entries(join(app, "shop.db"))}\n${entries("shop.db")};${entries("./test.db")}`;
Object.assign(process.env, { RSQLD_URL: url, RSQLD_FILES: production, GO_PROGRAM: join(root, "calls") });
await run("go", ["build", "-trimpath", "-o", process.env.GO_PROGRAM],
  { cwd: join(import.meta.dirname, "../../internal/standins/calls"), env: { ...process.env, CGO_ENABLED: "0" } });

const inWorker = async (name) => (await once(new Worker(script, { workerData: name }), "message"))[0];
const inChild = async (name) => JSON.parse((await run(process.execPath, [script, name])).stdout);
const reached = () => column(real, "DELETE FROM t RETURNING client");

for (const { what, name, dir = app, use = useAll, refusal } of [
  { what: "memory", name: ":memory:", refusal: /in memory/ },
  { what: "memory with a name", name: "file:shop.db?mode=memory", refusal: /in memory/ },
  { what: "a second file", name: "test.db", refusal: /app\/test\.db has no database/ },
  { what: "another directory", name: "shop.db", dir: scratch, refusal: /scratch\/shop\.db has no database/ },
  { what: "a worker", name: "scratch.db", use: inWorker, refusal: /scratch\.db has no database/ },
  { what: "a child process", name: "shop.db", dir: scratch, use: inChild, refusal: /shop\.db has no database/ },
  { what: "an unset variable", name: undefined, refusal: /in memory|undefined|must be a URL|has no database/ },
  { what: "an empty variable", name: "", refusal: /in memory/ },
  { what: "the file of the entry", name: "shop.db" },
  { what: "that file as a URI", name: "file:./shop%2Edb" },
  { what: "that file behind a link", name: join(root, "current/shop.db"), dir: scratch, use: inWorker },
]) {
  test(`${what} ${refusal ? "does not reach" : "reaches"} the real database`, async () => {
    process.chdir(dir);
    for (const [client, message] of Object.entries(await use(name))) {
      assert.match(message, refusal ?? /^$/, `${client}: ${message}`);
      assert.ok(!message.includes(token), `${client} shows the token`);
    }
    assert.deepEqual((await reached()).sort(), refusal ? [] : Object.keys(clients).sort());
  });
}

test("the advice for a test leads to a demo, and that for real data to the real database", async () => {
  process.chdir(scratch);
  const messages = await useAll("a.db"), advice = /(RSQLD_FILES=.*)\. Run a test as: rsqld (.*) PROGRAM$/m;
  const shell = async (line) =>
    JSON.parse((await run("sh", ["-c", `${line} "$1" "$2" a.db`, "sh", process.execPath, script])).stdout);
  for (const client of ["knex", "go"]) {
    const [, entry, command] = advice.exec(messages[client]);
    assert.match((await shell(`"$RSQLD" ${command}`))[client], /no such table: t/);
    assert.deepEqual(await reached(), []);
    assert.equal((await shell(entry.replace("rsqld://TOKEN@HOST/DATABASE", dsn)))[client], "");
    assert.ok((await reached()).includes(client));
  }
});

test("an ambiguous name is refused, and no name leaves a trace", async (t) => {
  process.chdir(scratch);
  t.after(() => { process.env.RSQLD_FILES = production; });
  assert.throws(() => dialect({ url, database: {} }), /the option database/);
  assert.throws(() => dialect({ filename: ":memory:" }), /the option filename/);
  assert.throws(() => dataSource({ type: "sqljs" }), /the type sqljs/);
  await assert.rejects(dataSource().setOptions({ type: "sqljs" }).initialize(), /the type sqljs/);
  for (const adapter of [dialect, dataSource]) {
    for (const address of [url, new URL(url)]) assert.throws(() => adapter(address), /pass the address as \{ url \}$/);
  }
  process.env.RSQLD_FILES += `;${join(root, "current/shop.db")}=${url}`;
  await assert.rejects(clients.sqlite3(join(app, "shop.db"), "SELECT 1"), /several entries/);
  await assert.rejects(clients.sqlite3(token, "SELECT 1"), /TOKEN has no database/);
  await clients.sequelize(url.replace("?", "/?"), "SELECT 1");
  assert.ok(!existsSync("http:"));
});
