// @ts-check
// Runs the same scenarios with each client, on a cluster and on a file, and compares the rows. Arguments select
// clients. Those for Python run only if they are named, with the interpreter PYTHON. docs/clients.md has the results.
// With ROUTE=proxy, the clients use `rsqld proxy` instead of a load balancer.

import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "./client.mjs";
import { digest, nameColumn } from "./contract.mjs";
import { Cluster } from "./nodes.mjs";

/**
 * @typedef {object} Traits How a client differs from the rule.
 * @property {true} [python]
 * @property {true} [integers] It sends a small whole number as an integer, as all those for Python do.
 * @property {true} [batches] It has no interactive transactions.
 * @property {true} [wraps] Even a single write is a transaction.
 * @property {true} [pushes] It rebuilds a table without a transaction, and its pragma would end with its stream.
 * @property {true} [wrongRename] Version 3 fails, also on a file.
 */

/** The clients, as ADAPTER or ADAPTER+VARIANT. @type {Record<string, Traits>} */
const known = {
  "client": {},
  "drizzle": { wrongRename: true },
  "drizzle+push": { pushes: true },
  "knex": { integers: true },
  "kysely": {},
  "kysely+rsqld": {},
  "prisma": {},
  "sequelize": { integers: true },
  "stateless": { batches: true },
  "typeorm": { integers: true, wraps: true },
  "dbapi": { python: true, wraps: true },
  "libsql-client": { python: true, batches: true },
  "sqlalchemy": { python: true, wraps: true },
};

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(known).filter((n) => !known[n].python);
const expiry = 12_000; // milliseconds after which a stream without a transaction has ended
const proxied = process.env.ROUTE === "proxy";
const cluster = new Cluster();
/** @type {Client[]} */
const started = [];
/** Those that take part in the next scenario. @type {Set<Client>} */
const clients = new Set();
let entries = 0;

/**
 * each runs a step, by default with all clients at once. One that fails leaves the scenarios, because its rows may
 * differ.
 * @param {import("node:test").TestContext} t @param {string} name @param {(c: Client) => Promise<unknown>} step
 */
async function each(t, name, step, { concurrency = true, among = [...clients] } = {}) {
  await t.test(name, { concurrency }, async (t) => {
    await Promise.all(among.map((c) => t.test(c.name, { timeout: 180_000 }, async () => {
      clients.delete(c);
      await step(c);
      clients.add(c);
    })));
  });
}

/** furtherWork proves that the connection works, inside and outside of transactions. @param {Client} c */
async function furtherWork(c) {
  await c.compareTables();
  await c.both("done", "log", { entry: ++entries }); // first, because a read would hide that it is sent twice
  const balances = await c.compare("SELECT balance FROM account ORDER BY id");
  await c.both(balances.map((row) => row.balance).join(), "read");
  await c.both("done", "transfer", { entry: ++entries });
  await c.compareTables();
}

/** refusePush proves that a push stops before its rebuild, and leaves nothing behind. @param {Client} c */
async function refusePush(c) {
  await c.expect("failed", "cluster", "migrate", { version: 2 });
  assert.match(c.error, /no write follows/);
  await c.compare("SELECT name, sql FROM sqlite_schema ORDER BY name");
  await furtherWork(c);
}

/** @param {Client} c @param {number} version */
async function migrate(c, version) {
  const children = await c.compareTables(), fails = version === 3 && known[c.name].wrongRename;
  await c.both(fails ? "failed" : "done", "migrate", { version });
  assert.deepEqual(await c.compareTables(), children);
  if (fails) return assert.match(c.error, /no such column/);
  const added = await c.compare(`INSERT INTO account(id) VALUES (${10 + version}) RETURNING balance`);
  assert.deepEqual(added, [{ balance: version }]);
  assert.deepEqual(await c.compare(`SELECT ${nameColumn(version)} AS n FROM account WHERE id = 1`), [{ n: "Ann" }]);
}

/** replay proves that an empty database runs a wrong rename only with sql.quoted_strings. @param {Client} c */
async function replay(c) {
  const user = `${c.name}-empty`, authToken = cluster.createDatabase(user);
  const target = { ...c.targets.cluster, address: `${cluster.url}?authToken=${authToken}`, user, authToken };
  await c.expect("done", "cluster", "open", { target });
  await c.expect("failed", "cluster", "migrate", { version: 3 });
  assert.match(c.error, /no such column/);
  cluster.set(`sql.quoted_strings.${user}=on`);
  await c.expect("done", "cluster", "migrate", { version: 3 });
  await c.expect("done", "cluster", "open");
}

/** isOpen says whether the nodes hold a transaction while a transfer pauses. @param {Client} c */
const isOpen = (c) => !known[c.name].batches;

/**
 * interrupt causes a fault while all clients are in a transaction. If the cluster loses it, the application abandons
 * it on the file.
 * @template T @param {import("node:test").TestContext} t
 * @param {string} what @param {string} before @param {boolean} loses @param {() => Promise<T>} fault
 */
async function interrupt(t, what, before, loses, fault) {
  const transfer = { entry: ++entries, before };
  await Promise.all([...clients].map(async (c) => {
    await c.expect("paused", "file", "transfer", transfer);
    await c.call("file", loses && isOpen(c) ? "abandon" : "continue");
    await c.expect("paused", "cluster", "transfer", transfer);
  }));
  const result = await fault();
  await each(t, `a transaction ${what} before ${before}`, async (c) => {
    await c.expect(loses && isOpen(c) ? "failed" : "done", "cluster", "continue");
    await furtherWork(c);
  });
  return result;
}

/** failCommit violates a deferred foreign key. The file does not get the transaction. @param {Client} c */
async function failCommit(c) {
  await c.compare("CREATE TABLE orphan(account REFERENCES account(id) DEFERRABLE INITIALLY DEFERRED)");
  await c.compare("CREATE TRIGGER o AFTER INSERT ON entry WHEN new.id < 0 BEGIN INSERT INTO orphan VALUES (-1); END");
  await c.expect("paused", "cluster", "transfer", { entry: -1, before: "COMMIT" });
  await c.expect("failed", "cluster", "continue");
  assert.match(c.error, /foreign key/i);
  await furtherWork(c);
}

/** values proves that large and awkward values arrive whole. @param {import("node:test").TestContext} t */
async function values(t) {
  const allBytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  /** @param {Client} c @param {string | number} label @param {string} body @param {Buffer} data */
  async function store(c, label, body, data) {
    await c.both("done", "store", { label, body, hex: data.toString("hex") });
    await c.both(digest([{ body, data }]), "find", { label });
    const stored = await c.compare(`SELECT label, body, typeof(data) AS type, hex(data) AS hex FROM document
      ORDER BY id DESC LIMIT 1`);
    assert.ok(stored[0].body === body && stored[0].hex === data.toString("hex").toUpperCase(), "the row differs");
    assert.equal(stored[0].type, "blob");
    return stored[0].label;
  }

  await each(t, "a result of 1 MB", async (c) => {
    await c.compare("CREATE TABLE document(id INTEGER PRIMARY KEY, label TEXT, body TEXT, data BLOB)");
    await c.compare(`WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 10000)
      INSERT INTO document SELECT NULL, 'many', printf('%0100d', i), x'00' FROM n`);
    const rows = Array.from({ length: 10_000 }, (_, i) => ({ body: String(i).padStart(100, "0"), data: [0] }));
    await c.both(digest(rows), "find", { label: "many" });
  });
  await each(t, "a value of 1 MB", (c) => store(c, "large", "Zürich 東".repeat(100_000), Buffer.alloc(1e6, allBytes)));
  await each(t, "a blob is read and written back", async (c) => {
    await store(c, "original", "", allBytes);
    await c.both("done", "copy", { from: "original", label: "copy" });
    const copies = await c.compare(`SELECT data = x'${allBytes.toString("hex")}' AS equal FROM document
      WHERE label = 'copy'`);
    assert.deepEqual(copies, [{ equal: 1 }]);
  });
  await each(t, "a number in a text column", async (c) => {
    const { python, integers } = known[c.name];
    assert.equal(await store(c, 8001, "", allBytes), python || integers ? "8001" : "8001.0");
  });
}

/**
 * insertsUnderFire proves that no client sends a write twice. No key of these rows would hide that.
 * @param {import("node:test").TestContext} t
 */
async function insertsUnderFire(t) {
  /** @param {Client} c @param {string} label */
  const stored = async (c, label) =>
    (await c.query("cluster", `SELECT body FROM document WHERE label = '${label}'`)).map((row) => row.body);
  let isOver = false;
  async function kill() {
    for (let i = 0; i < 3; i++) {
      await cluster.use(true);
      await sleep(1000);
      await (await cluster.killLeader()).start();
    }
  }
  const killing = kill().finally(() => { isOver = true; });
  await Promise.all([killing, each(t, "leaders are killed under inserts", async (c) => {
    const acknowledged = [];
    for (let i = 0; !isOver; i++) {
      const body = String(i);
      if (await c.call("cluster", "store", { label: "kill", body, hex: "00" }) === "done") acknowledged.push(body);
      else assert.ok(!proxied, c.error);
    }
    const bodies = await stored(c, "kill"), distinct = new Set(bodies);
    assert.equal(bodies.length, distinct.size, "an insert was stored twice");
    assert.deepEqual(acknowledged.filter((body) => !distinct.has(body)), [], "acknowledged inserts are lost");
    assert.ok(acknowledged.length > 0, "no insert has succeeded");
    await furtherWork(c);
  })]);
  if (proxied) return;

  // A kill seldom falls between a commit and its answer, so the balancer produces that case.
  await each(t, "the answer to an insert is lost", async (c) => {
    cluster.unanswered = known[c.name].wraps ? /\bcommit\b/i : /insert/i;
    await c.expect("failed", "cluster", "store", { label: "lost", body: "once", hex: "00" });
    assert.equal(cluster.unanswered, undefined, "no answer was lost");
    assert.deepEqual(await stored(c, "lost"), ["once"]);
    await furtherWork(c);
  }, { concurrency: false });
}

test("clients", async (t) => {
  t.after(async () => {
    for (const c of started) c.process.kill();
    await cluster.stop();
  });
  await cluster.start();
  if (proxied) await cluster.startProxy();
  for (const name of names) {
    assert.ok(known[name], `unknown client ${name}: use one of ${Object.keys(known)}`);
    const python = [process.env.PYTHON ?? "python3", "../python/application.py"];
    const c = new Client(name, known[name].python ? python : [process.execPath, "scenarios/application.mjs"], cluster);
    started.push(c);
    clients.add(c);
  }

  await each(t, "the first migration", async (c) => {
    await c.both("done", "open");
    await c.both("done", "migrate", { version: 1 });
    await c.compare("INSERT INTO account(id, name, balance) VALUES (1, 'Ann', 1000), (2, 'Bob', 0)");
  });
  await each(t, "a transfer with a statement that was prepared earlier", async (c) => {
    await c.both("done", "log", { entry: ++entries });
    await furtherWork(c);
  });
  await each(t, "a transaction violates a constraint", async (c) => {
    const entry = ++entries;
    await c.both("done", "log", { entry });
    await c.both("failed", "transfer", { entry });
    assert.match(c.error, /unique/i);
    await furtherWork(c);
  });
  const pushing = [...clients].filter((c) => known[c.name].pushes);
  await each(t, "a push changes a column of a parent", refusePush, { among: pushing });
  for (const c of pushing) clients.delete(c);
  await each(t, "a migration changes a column of a parent", (c) => migrate(c, 2));
  await each(t, "a migration also renames a column", (c) => migrate(c, 3));
  const among = [...clients].filter((c) => known[c.name].wrongRename);
  await each(t, "an empty database runs all migrations", replay, { among });
  await each(t, "a commit fails", failCommit);
  await values(t);
  await insertsUnderFire(t);

  for (const before of ["a statement", "COMMIT"]) {
    await interrupt(t, "pauses", before, false, () => sleep(expiry));
    await interrupt(t, "yields to another writer", before, true, async () => {
      await sleep(expiry);
      await Promise.all([...clients].map((c) => c.compare("UPDATE account SET balance = 0 WHERE id = 12")));
    });
    for (const lost of proxied ? ["leader"] : ["node", "leader"]) {
      await cluster.use(lost === "node");
      const killed = await interrupt(t, `loses its ${lost}`, before, !proxied, () => cluster.killLeader());
      await killed.start();
    }
  }
  await (proxied ? outages(t) : cutRequests(t));
});

/**
 * during lets each client work while faults happen. The file gets what the cluster has acknowledged.
 * @param {import("node:test").TestContext} t @param {string} name @param {() => Promise<unknown>} faults
 */
async function during(t, name, faults, { mayFail = false } = {}) {
  let isOver = false;
  await Promise.all([faults().finally(() => { isOver = true; }), each(t, name, async (c) => {
    for (let i = 0; !isOver; i++, await sleep(10)) {
      const call = ["transfer", "log", "read"][i % 3], args = { entry: ++entries };
      if (await c.call("cluster", call, args) === "failed") assert.ok(mayFail, `${call}: ${c.error}`);
      else assert.notEqual(await c.call("file", call, args), "failed");
    }
    await furtherWork(c);
  })]);
}

/** outages has the faults that only a proxy hides. @param {import("node:test").TestContext} t */
async function outages(t) {
  await during(t, "no call fails while leaders are killed", async () => {
    for (let i = 0; i < 6; i++) {
      await sleep(1000);
      await (await cluster.killLeader()).start();
    }
  });
  await during(t, "no call fails in a rolling restart", async () => {
    for (const node of cluster.nodes) {
      await sleep(1000);
      await node.kill("SIGTERM");
      await node.start();
    }
  });
  // The outage begins within a transaction, but between its requests, so that no outcome is unknown.
  const within = [...clients].filter(isOpen), transfer = { entry: ++entries, before: "a statement" };
  await Promise.all(within.map((c) => c.expect("paused", "cluster", "transfer", transfer)));
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  const minute = sleep(60_000);
  await each(t, "a transaction loses all nodes", (c) => c.expect("failed", "cluster", "continue"), { among: within });
  await during(t, "clients continue after a minute without any node", async () => {
    await minute;
    await Promise.all(cluster.nodes.map((node) => node.start()));
  }, { mayFail: true });
}

/** cutRequests has the faults that only a balancer causes. @param {import("node:test").TestContext} t */
async function cutRequests(t) {
  for (const request of ["a statement", "COMMIT", "a single write"]) {
    await cluster.use(true);
    const single = request === "a single write";
    await each(t, `${request} is cut off`, async (c) => {
      const args = { entry: ++entries, before: request };
      if (!single) await c.expect("paused", "cluster", "transfer", args);
      cluster.cut = single ? /insert/i : /"sql|insert/i;
      await c.expect("failed", "cluster", single ? "log" : "continue", args);
      assert.equal(cluster.cut, undefined, "no request was cut off");
    }, { concurrency: false });
    await (await cluster.killLeader()).start();
    await each(t, "further work", furtherWork);
  }
}
