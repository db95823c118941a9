// @ts-check
// Runs the same scenarios with each client, on a cluster and on a file, and compares the rows. Arguments select
// clients. Those for Python run only if they are named, with the interpreter PYTHON. docs/clients.md has the results.
// With ROUTE=proxy, the clients use `rsqld proxy` instead of a load balancer.

import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@libsql/client";
import { Client } from "./client.mjs";
import { nameColumn } from "./contract.mjs";
import { Cluster } from "./nodes.mjs";

/**
 * @typedef {object} Traits How a client differs from the rule.
 * @property {true} [python]
 * @property {true} [batches] It has no interactive transactions.
 * @property {true} [autocommits] It has no transactions, so each statement of a transfer commits alone.
 * @property {true} [closes] It closes its stream within a transaction.
 * @property {true} [failsOnce] Its first write after a failed COMMIT fails too.
 * @property {true} [hidesCommit] It reports success if COMMIT fails.
 * @property {true} [renews] It renews its connection every 10 s, and hangs for good if that fails.
 * @property {string[]} [stuck] It needs a new instance after these requests are cut off.
 * @property {true} [bareRebuild] It rebuilds a table without a transaction, and its pragma ends with its stream.
 * @property {true} [wrongRename] Version 3 fails, also on a file.
 */

/** The clients, as ADAPTER or ADAPTER+VARIANT. @type {Record<string, Traits>} */
const known = {
  "client": {},
  "drizzle": { wrongRename: true },
  "drizzle+push": { bareRebuild: true, wrongRename: true },
  "knex": { stuck: ["a statement", "COMMIT", "a single write"] },
  "knex+libsql": { failsOnce: true, stuck: ["COMMIT"] },
  "kysely": {},
  "libsql": {},
  "libsql+cache": { closes: true },
  "mikro": { renews: true },
  "payload": { autocommits: true, bareRebuild: true, wrongRename: true },
  "payload+transactions": { hidesCommit: true, bareRebuild: true, wrongRename: true },
  "prisma": {},
  "rqlite": { batches: true },
  "sequelize": { stuck: ["a single write"] },
  "sequelize+transaction": { stuck: ["a single write"] },
  "serverless": {},
  "stateless": { batches: true },
  "typeorm": {},
  "typeorm+cache": { closes: true },
  "typeorm+nested": {},
  "dbapi": { python: true },
  "libsql-client": { python: true, batches: true },
  "pyrqlite": { python: true, batches: true },
  "sqlalchemy": { python: true },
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

/** dropCopy drops what a failed rebuild of drizzle-kit leaves outside of a transaction. @param {string} url */
async function dropCopy(url) {
  const db = createClient({ url });
  await db.execute("DROP TABLE __new_account").finally(() => db.close());
}

/**
 * rebuildUnchecked proves that the cluster refuses a rebuild and keeps all rows, and then follows docs/clients.md.
 * @param {Client} c @param {number} version
 */
async function rebuildUnchecked(c, version) {
  const { address, user: database } = c.targets.cluster;
  await c.expect("done", "file", "migrate", { version });
  await c.expect("failed", "cluster", "migrate", { version });
  assert.match(c.error, /have lost their parents/);
  await c.compareTables();

  await dropCopy(address);
  cluster.set(`sql.foreign_keys.${database}=off`);
  await c.expect("done", "cluster", "migrate", { version });
  cluster.set(`sql.foreign_keys.${database}=on`);
}

/** @param {Client} c @param {number} version */
async function migrate(c, version) {
  const children = await c.compareTables(), fails = version === 3 && known[c.name].wrongRename;
  if (known[c.name].bareRebuild && !fails) await rebuildUnchecked(c, version);
  else await c.both(fails ? "failed" : "done", "migrate", { version });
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
  if (known[c.name].bareRebuild) await dropCopy(target.address);
  cluster.set(`sql.quoted_strings.${user}=on`);
  await c.expect("done", "cluster", "migrate", { version: 3 });
  await c.expect("done", "cluster", "open");
}

/** isOpen says whether the nodes hold a transaction while a transfer pauses. @param {Client} c */
const isOpen = (c) => !known[c.name].batches && !known[c.name].autocommits;

/** reportOfLoss is what a client answers if its transfer is lost. @param {Client} c @param {string} before */
const reportOfLoss = (c, before) => (before === "COMMIT" && known[c.name].hidesCommit ? "done" : "failed");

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
    await c.expect(loses && isOpen(c) ? reportOfLoss(c, before) : "done", "cluster", "continue");
    if (loses && before === "COMMIT" && known[c.name].failsOnce) {
      assert.notEqual(await c.call("cluster", "read"), "failed");
      await c.expect("failed", "cluster", "log", { entry: ++entries });
    }
    await furtherWork(c);
  });
  return result;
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
    if (!known[c.name].closes) return furtherWork(c);
    await c.expect("failed", "cluster", "transfer", { entry: ++entries });
    await c.compareTables();
  });
  for (const c of clients) if (known[c.name].closes) clients.delete(c);

  await each(t, "a transaction violates a constraint", async (c) => {
    const entry = ++entries;
    await c.both("done", "log", { entry });
    await c.both("failed", "transfer", { entry });
    assert.match(c.error, /unique/i);
    await furtherWork(c);
  });
  await each(t, "a migration changes a column of a parent", (c) => migrate(c, 2));
  await each(t, "a migration also renames a column", (c) => migrate(c, 3));
  const among = [...clients].filter((c) => ["drizzle", "payload"].includes(c.name)); // those with files of migrations
  await each(t, "an empty database runs all migrations", replay, { among });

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
    const among = [...clients].filter((c) => single || !known[c.name].autocommits);
    await each(t, `${request} is cut off`, async (c) => {
      const args = { entry: ++entries, before: request };
      if (!single) await c.expect("paused", "cluster", "transfer", args);
      cluster.cut = single ? /insert/i : /"sql|insert/i; // a single write may follow a renewal
      await c.expect(reportOfLoss(c, request), "cluster", single ? "log" : "continue", args);
      assert.equal(cluster.cut, undefined, "no request was cut off");
    }, { concurrency: false, among });
    await (await cluster.killLeader()).start();
    await each(t, "further work", async (c) => {
      if (known[c.name].stuck?.includes(request)) {
        await c.expect("failed", "cluster", "read");
        await c.expect("done", "cluster", "open");
      }
      await furtherWork(c);
    });
  }

  await each(t, "the renewal of a connection is cut off", async (c) => {
    await sleep(expiry);
    cluster.cut = /pragma/i;
    await c.expect("failed", "cluster", "read");
    assert.equal(cluster.cut, undefined, "no request was cut off");
    assert.equal(await Promise.race([c.call("cluster", "read"), sleep(3000, "hangs")]), "hangs");
  }, { concurrency: false, among: [...clients].filter((c) => known[c.name].renews) });
}
