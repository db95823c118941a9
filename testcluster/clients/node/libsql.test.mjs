import assert from "node:assert/strict";
import test from "node:test";
import { createClient } from "@libsql/client";
import { untilCommitted, urls, writeMilliseconds } from "./cluster.mjs";

const client = createClient({ url: urls[0], intMode: "bigint" });
test.after(() => client.close());

test("values", async () => {
  const values = [2n ** 62n, 1.5, "Zürich \u0000 東京", null, new Uint8Array([0, 255]).buffer];
  const { rows } = await client.execute({ sql: "SELECT ?, ?, ?, ?, ?", args: values });
  assert.deepEqual(Array.from({ length: 5 }, (_, i) => rows[0][i]), values);
});

test("errors have the codes of SQLite", async () => {
  await client.executeMultiple("CREATE TABLE e(a UNIQUE); INSERT INTO e VALUES (1);");
  await assert.rejects(client.execute("INSERT INTO e VALUES (1)"), { code: "SQLITE_CONSTRAINT" });
  await assert.rejects(client.batch(["INSERT INTO e VALUES (2)", "INSERT INTO e VALUES (1)"], "write"), { code: "SQLITE_CONSTRAINT" });
  assert.equal((await client.execute("SELECT count(*) FROM e")).rows[0][0], 1n);
});

test("batches and transactions", async () => {
  await client.batch(["CREATE TABLE b(a INTEGER)", { sql: "INSERT INTO b VALUES (?)", args: [1] }], "write");
  const read = await client.batch(["SELECT count(*) FROM b", "SELECT 2"], "read");
  assert.equal(read[0].rows[0][0], 1n);
  await assert.rejects(client.batch(["DELETE FROM b"], "read"));
  const rolledBack = await client.transaction("write");
  await rolledBack.execute("DELETE FROM b");
  await rolledBack.rollback();
  await untilCommitted(async () => {
    const tx = await client.transaction("write");
    try {
      const { rows } = await tx.execute("INSERT INTO b SELECT max(a) + 1 FROM b RETURNING a");
      assert.equal(Number(rows[0][0]), 2);
      await tx.batch(["INSERT INTO b VALUES (3)", "INSERT INTO b VALUES (4)"]);
      await tx.commit();
    } finally {
      tx.close();
    }
  });
  assert.equal((await client.execute("SELECT group_concat(a) FROM b")).rows[0][0], "1,2,3,4");
});

test("every acknowledged write is there once", async () => {
  await client.execute("CREATE TABLE w(a INTEGER PRIMARY KEY AUTOINCREMENT, kind)");
  const clients = urls.map((url) => createClient({ url }));
  const written = { execute: 0, batch: 0, transaction: 0 };
  const end = Date.now() + writeMilliseconds;
  await Promise.all(clients.map(async (c) => {
    while (Date.now() < end) {
      await c.execute("INSERT INTO w(kind) VALUES ('execute')");
      written.execute++;
      await c.batch(["INSERT INTO w(kind) VALUES ('batch')", "INSERT INTO w(kind) VALUES ('batch')"], "write");
      written.batch += 2;
      await untilCommitted(async () => {
        const tx = await c.transaction("write");
        try {
          await tx.execute("INSERT INTO w(kind) VALUES ('transaction')");
          await tx.commit();
        } finally {
          tx.close();
        }
      });
      written.transaction++;
    }
    c.close();
  }));
  const { rows } = await client.execute({ sql: "SELECT kind, count(*) AS n FROM w GROUP BY kind" });
  assert.deepEqual(Object.fromEntries(rows.map((row) => [row.kind, Number(row.n)])), written);
  console.log(`written: ${JSON.stringify(written)}`);
});

test("max() has no declared type, as in SQLite", async () => {
  await client.execute("CREATE TABLE flags(a BOOLEAN)");
  assert.deepEqual((await client.execute("SELECT a, max(a) FROM flags")).columnTypes, ["BOOLEAN", ""]);
});
