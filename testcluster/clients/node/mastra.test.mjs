// @ts-check
import assert from "node:assert/strict";
import test from "node:test";
import { LibSQLVector } from "@mastra/libsql";
import { untilCommitted } from "./cluster.mjs";
import { dimensions, embed, makeExact, sameAsLibSQL } from "./vectors.mjs";

test("Mastra's vector store has the results of libSQL", (t) => sameAsLibSQL(t, async (url, round) => {
  const store = new LibSQLVector({ id: "vectors", url }), indexName = "memories";
  // The store only warns if vector_top_k fails, and searches without it.
  const logger = Reflect.get(store, "logger");
  logger.warn = (/** @type {string} */ message, /** @type {unknown} */ cause) => assert.doesNotMatch(message, /falling back/, `${message}: ${cause}`);
  const vectorOf = (/** @type {string} */ id) => embed(`${id} of round ${round}`);
  const upsert = (/** @type {string[]} */ ids, /** @type {number[][]} */ vectors) =>
    untilCommitted(() => store.upsert({ indexName, ids, vectors, metadata: ids.map((_, i) => ({ i, kind: i % 2 ? "odd" : "even" })) }));
  const query = (/** @type {string} */ id, /** @type {Partial<Parameters<LibSQLVector["query"]>[0]>} */ options = {}) =>
    store.query({ indexName, queryVector: vectorOf(id), topK: 20, ...options });

  await store.createIndex({ indexName, dimension: dimensions });
  await makeExact(url, indexName, `${indexName}_vector_idx`);
  assert.ok((await store.listIndexes()).includes(indexName));
  const ids = Array.from({ length: 12 }, (_, i) => `m${i}`);
  await upsert(ids, ids.map(vectorOf));
  await upsert(["m0"], [vectorOf("replaced")]);
  const described = await store.describeIndex({ indexName });
  assert.equal(described.count, 12);

  const nearest = await query("replaced", { topK: 5, includeVector: true });
  assert.deepEqual([nearest.length, nearest[0].id], [5, "m0"]);
  const filtered = await query("m3", { filter: { kind: "odd", i: { $gte: 5 } } });
  assert.deepEqual(filtered.map(({ id }) => id).sort(), ["m11", "m5", "m7", "m9"]);

  await store.updateVector({ indexName, id: "m4", update: { vector: vectorOf("moved"), metadata: { kind: "moved" } } });
  const updated = await query("moved", { topK: 3 });
  assert.deepEqual([updated[0].id, updated[0].metadata], ["m4", { kind: "moved" }]);

  await store.deleteVector({ indexName, id: "m4" });
  await store.deleteVectors({ indexName, filter: { i: { $lt: 3 } } });
  const remaining = await query("moved");
  assert.equal(remaining.length, 8);
  await assert.rejects(upsert(["short"], [[1, 2]]), /expects 8 dimensions but got 2/);
  await store.deleteIndex({ indexName });
  assert.ok(!(await store.listIndexes()).includes(indexName));
  await store.close();
  return { described, nearest, filtered, updated, remaining };
}));
