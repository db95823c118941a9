// On a file, all repositories of TypeORM share one transaction. Here, a write beside it waits for its end.
import assert from "node:assert/strict";
import test, { describe } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { dataSource } from "@rsqld/sqlite3/typeorm";
import { EntitySchema } from "typeorm";
import { outcome, start } from "./helpers.mjs";

const { cluster, newURL } = await start(), beside = /write through the manager/;
const item = new EntitySchema({ name: "item", columns: { n: { type: Number, primary: true } } });
const insert = (n) => `INSERT INTO item VALUES (${n})`, decline = () => { throw new Error("declined"); };

async function open(options) {
  const db = await dataSource({ url: newURL(), entities: [item], synchronize: true, ...options }).initialize();
  return { db, rows: async () => (await db.query("SELECT n FROM item ORDER BY n")).map((row) => row.n) };
}

describe("an awaited write beside a transaction fails, and is not sent", { concurrency: true }, () => {
  for (const [what, work] of Object.entries({
    "a query": (db) => db.transaction(() => db.query(`/* first */ WITH c AS (SELECT 1) ${insert(1)}`)),
    "save() after a write": (db) =>
      db.transaction((tx) => tx.query(insert(1)).then(() => db.manager.save(item, { n: 2 }))),
    "a second transaction": (db) => db.transaction(() => db.transaction((tx) => tx.query(insert(1)))),
    "an earlier runner": (db, runner = db.createQueryRunner()) => db.transaction(() => runner.query(insert(1))),
    "in a transaction of another data source": (db) => db.transaction(async () =>
      (await open()).db.transaction(() => db.query(insert(1)))),
    async "a runner of the program"(db) {
      const runner = db.createQueryRunner();
      await runner.startTransaction();
      await db.query(insert(1)).finally(() => runner.rollbackTransaction());
    },
    "a subscriber"(db) {
      db.subscribers.push({ afterInsert: () => db.query(insert(2)) });
      return db.manager.save(item, { n: 1 });
    },
    "a migration"(db) {
      db.logger.logMigration = () => {};
      db.migrations.push({ name: "Seed1700000000000", up: () => db.query(insert(1)) });
      return db.runMigrations();
    },
    "while a timer uses the transaction": (db) => db.transaction((tx) => {
      const timer = setInterval(() => tx.query("SELECT 1"), 700);
      return db.query(insert(1)).finally(() => clearInterval(timer));
    }),
    "after the transaction was lost": (db) => db.transaction(async (tx) => {
      cluster.cut = /VALUES \(77\)/;
      await assert.rejects(tx.query(insert(77)), /lost/);
      await db.query(insert(1));
    }),
  })) {
    test(what, async () => {
      const { db, rows } = await open();
      await assert.rejects(work(db), beside);
      assert.deepEqual(await rows(), []);
    });
  }

  test("but an unawaited one outlasts a transaction that keeps working", async () => {
    const { db, rows } = await open();
    const [unawaited] = await db.transaction(async (tx) => {
      const write = db.query(insert(0));
      for (let n = 1; n <= 18; n++) await tx.query(insert(n)).then(() => sleep(1000));
      return [write];
    });
    await unawaited;
    assert.equal((await rows()).length, 19);
  });

  test("and those that have waited share one wait for another client's lock", async () => {
    const url = newURL(), { db, rows } = await open({ url }), other = (await open({ url })).db.createQueryRunner();
    const { promise: isLocked, resolve } = Promise.withResolvers();
    const transaction = db.transaction(() => {
      resolve(other.query("BEGIN IMMEDIATE").then(() => other.query("SELECT 1")));
      const writes = [1, 2, 3].map((n) => outcome(db.query(insert(n))));
      return isLocked.then(() => writes);
    });
    await isLocked;
    const timer = setInterval(() => other.query("SELECT 1"), 500);
    const outcomes = await Promise.all(await transaction).finally(() => clearInterval(timer));
    await other.query("ROLLBACK");
    assert.deepEqual(outcomes, Array(3).fill("SQLITE_BUSY"));
    assert.deepEqual(await rows(), []);
  });
});

test("a data source shows no token, and a copy of its options has the same database", async () => {
  const url = newURL(), { db } = await open({ url }), token = new URL(url).searchParams.get("authToken");
  await db.query(insert(1));
  for (const source of [db, dataSource({ database: url }), dataSource({ url: cluster.url }).setOptions({ url })]) {
    assert.ok(!inspect(source, { depth: 4 }).includes(token));
    const copy = await dataSource({ ...source.options }).initialize();
    assert.deepEqual(await copy.query("SELECT n FROM item"), [{ n: 1 }]);
  }
  assert.throws(() => dataSource({ url: `${db.options.url}0` }), /pass the original URL/); // as in a worker
});

test("an unawaited write, and that of another request, outlast a rollback", async () => {
  const { db, rows } = await open(), later = [];
  await assert.rejects(db.transaction(async (tx) => {
    await tx.query(insert(1));
    later.push(db.query(insert(2)), sleep(1).then(() => db.manager.save(item, { n: 3 })));
    assert.deepEqual(await db.query("WITH c AS (SELECT n FROM item) SELECT replace(n, 1, 2) FROM c"), []);
    await sleep(20);
    decline();
  }), /declined/);
  await Promise.all(later);
  assert.deepEqual(await rows(), [2, 3]);
});

test("the writes that have waited keep their order, and precede later ones", async () => {
  const { db } = await open(), append = (n) => db.query("UPDATE trace SET text = text || ?", [n]);
  await db.query("CREATE TABLE trace AS SELECT '' AS text");
  for (let round = 0; round < 20; round++) {
    const unawaited = await db.transaction(async (tx) => {
      await tx.query("UPDATE trace SET text = ''");
      return [..."abcde"].map(append);
    });
    await Promise.all([...unawaited, append("f")]);
    assert.deepEqual(await db.query("SELECT text FROM trace"), [{ text: "abcdef" }]);
  }
});

test("a write does not wait for a transaction that has not begun, has ended, or is not its caller's", async () => {
  const { db, rows } = await open(), { promise: released, resolve: release } = Promise.withResolvers();
  const slow = db.transaction(() => released);
  await db.query("SELECT 1");
  db.subscribers.push({
    beforeTransactionStart: () => db.query(insert(1)), afterTransactionCommit: () => db.query(insert(3)),
  });
  await db.transaction((tx) => tx.query(insert(2)));
  db.subscribers.pop();
  release();
  await slow;
  assert.deepEqual(await rows(), [1, 2, 3]);
});

test("thousands of calls at once succeed", async () => {
  const { db, rows } = await open(), many = (count, call) => Array.from({ length: count }, (_, i) => call(i));
  await Promise.all([...many(1500, (i) => db.query(insert(i))), ...many(1500, () => db.query("SELECT 1")),
    ...many(200, (i) => db.manager.save(item, { n: -1 - i }))]);
  assert.equal((await rows()).length, 1700);
});

test("transactions that wait for further calls do not hang", async () => {
  const { db } = await open(), { promise: allBegun, resolve } = Promise.withResolvers();
  let begun = 0;
  await Promise.all(Array.from({ length: 150 }, () => db.transaction(() => {
    if (++begun === 150) resolve();
    return allBegun;
  })));
  assert.equal(begun, 150);
});

test("arguments are bound as by better-sqlite3, and readonly is obeyed", async () => {
  const { db, rows } = await open();
  await db.query("INSERT INTO item VALUES (:a), (@b)", [{ a: 1, b: 2 }]);
  for (const [sql, args] of [["?", []], ["? + ?", [1]], [":a + :b", [{ a: 1 }]]]) {
    await assert.rejects(db.query(`DELETE FROM item WHERE n IS NOT ${sql}`, args), /too few parameter values/);
  }
  await assert.rejects(db.setOptions({ readonly: true }).query("DELETE FROM item"), /SQLITE_READONLY/);
  assert.deepEqual(await rows(), [1, 2]);
});
