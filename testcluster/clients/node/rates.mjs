// @ts-check
// Compares the rates of @rsqld/sqlite3 and @libsql/client through `rsqld proxy`, in alternating runs.
import { promisify } from "node:util";
import { createClient } from "@libsql/client";
import { Database } from "@rsqld/sqlite3";
import { Cluster } from "./scenarios/nodes.mjs";

const rounds = 5, milliseconds = 700;

/** @param {() => Promise<unknown>} work */
async function rate(work) {
  const start = performance.now();
  let count = 0;
  for (; performance.now() - start < milliseconds; count++) await work();
  return 1000 * count / (performance.now() - start);
}

const cluster = new Cluster();
try {
  await cluster.start();
  await cluster.startProxy();
  const url = `${cluster.url}?authToken=${cluster.createDatabase("shop")}`;
  const db = new Database(url), libsql = createClient({ url });
  /** @type {(sql: string) => Promise<unknown>} */
  const all = promisify(db.all.bind(db));
  await all("CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, price REAL)");
  await all("INSERT INTO item SELECT value, 'item ' || value, value / 8.0 FROM generate_series(1, 100000)");
  const writes = ["UPDATE item SET price = price - 1 WHERE id = 1", "UPDATE item SET price = price + 1 WHERE id = 2"];
  const read = (/** @type {string} */ sql) => [() => all(sql), () => libsql.execute(sql)];
  const workloads = {
    "one row": read("SELECT * FROM item WHERE id = 7"),
    "100,000 rows": read("SELECT * FROM item"),
    "a transaction with two updates": [async () => {
      for (const sql of ["BEGIN IMMEDIATE", ...writes, "COMMIT"]) await all(sql);
    }, async () => {
      const tx = await libsql.transaction("write");
      for (const sql of writes) await tx.execute(sql);
      await tx.commit();
    }],
  };
  for (const [name, [own, other]] of Object.entries(workloads)) {
    const runs = /** @type {number[][]} */ ([]);
    for (let i = 0; i < rounds; i++) runs.push([await rate(own), await rate(other)]);
    const [a, b] = [0, 1].map((side) => runs.map((run) => run[side]).sort((x, y) => x - y)[rounds >> 1]);
    console.log(`${name}: ${a.toFixed(1)}/s, @libsql/client ${b.toFixed(1)}/s, ratio ${(a / b).toFixed(2)}`);
  }
} finally {
  await cluster.stop();
}
