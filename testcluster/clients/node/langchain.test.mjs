// @ts-check
import assert from "node:assert/strict";
import test from "node:test";
import { LibSQLVectorStore } from "@langchain/community/vectorstores/libsql";
import { createClient } from "@libsql/client";
import { dimensions, embed, makeExact, sameAsLibSQL } from "./vectors.mjs";

/** @type {import("@langchain/core/embeddings").EmbeddingsInterface} */
const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };

test("LangChain's vector store has the results of libSQL", (t) => sameAsLibSQL(t, async (url, round) => {
  const db = createClient({ url });
  await db.batch([
    `CREATE TABLE notes(id INTEGER PRIMARY KEY AUTOINCREMENT, content TEXT, metadata TEXT, embedding F32_BLOB(${dimensions}))`,
    "CREATE INDEX idx_notes_embedding ON notes(libsql_vector_idx(embedding))",
  ], "write");
  await makeExact(url, "notes", "idx_notes_embedding");
  const store = new LibSQLVectorStore(embeddings, { db, table: "notes", column: "embedding" });
  const text = (/** @type {number} */ i) => `note ${i} of round ${round}`;
  const ids = await store.addDocuments(Array.from({ length: 12 }, (_, i) => ({ pageContent: text(i), metadata: { i, odd: i % 2 } })));

  const nearest = await store.similaritySearchWithScore(text(3), 5);
  assert.deepEqual([nearest.length, nearest[0][0].pageContent], [5, text(3)]);
  const filtered = await store.similaritySearchWithScore(text(3), 12, { odd: { operator: "=", value: 0 } });
  assert.equal(filtered.length, 6);

  // The store has no update: a program deletes a document and adds it again, or uses SQL.
  await db.execute({ sql: "UPDATE notes SET embedding = vector(?) WHERE id = ?", args: [JSON.stringify(embed("moved")), ids[7]] });
  const updated = await store.similaritySearchWithScore("moved", 3);
  assert.equal(updated[0][0].id, ids[7]);

  await store.delete({ ids: [ids[3], ids[7]] });
  const remaining = await store.similaritySearchWithScore(text(3), 12);
  assert.equal(remaining.length, 10);
  await assert.rejects(store.addVectors([[1, 2]], [{ pageContent: "short", metadata: {} }]), /dimensions/);
  await store.delete({ deleteAll: true });
  assert.deepEqual(await store.similaritySearch(text(3), 5), []);
  await db.execute("DROP TABLE notes");
  db.close();
  return { ids, nearest, filtered, updated, remaining };
}));
