// @ts-check
// The comparison of a vector store on the cluster with the same store on a local file, which the package libsql executes.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { createClient } from "@libsql/client";
import { urls, writeMilliseconds } from "./cluster.mjs";

export const dimensions = 8;

/** libSQL sums in 32 bits and rsqld in 64, so distances differ in their last digits. */
const tolerance = 1e-5;

/** embed stands for a model: it returns a vector that depends only on a text. @param {string} text */
export const embed = (text) => Array.from(createHash("sha256").update(text).digest().subarray(0, dimensions), (byte) => (byte - 127.5) / 100);

/**
 * makeExact makes the empty index of the column embedding exact for up to 32 vectors, if it is in a file. By default libSQL links a
 * vector with few others, and after a DELETE its search misses rows. With these options it links all of them.
 * @param {string} url @param {string} table @param {string} index
 */
export async function makeExact(url, table, index) {
  if (!url.startsWith("file:")) return;
  const db = createClient({ url });
  await db.executeMultiple(`DROP INDEX ${index}; CREATE INDEX ${index} ON ${table}(libsql_vector_idx(embedding, 'alpha=1000000', 'max_neighbors=32'))`);
  db.close();
}

/** @param {unknown} got @param {unknown} want @param {string} path */
function assertClose(got, want, path) {
  if (typeof got === "number" && typeof want === "number") return assert.ok(Math.abs(got - want) < tolerance, `${path}: got ${got}, want ${want}`);
  if (!got || !want || typeof got !== "object" || typeof want !== "object") return assert.equal(got, want, `${path}: got ${got}, want ${want}`);
  assert.deepEqual(Object.keys(got), Object.keys(want), `${path}: got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);
  for (const [key, value] of Object.entries(got)) assertClose(value, Reflect.get(want, key), `${path}.${key}`);
}

/**
 * sameAsLibSQL runs a program on a file and on the nodes in turn, for long enough that the leader moves, and compares its results.
 * @param {import("node:test").TestContext} t @param {(url: string, round: number) => Promise<object>} program
 */
export async function sameAsLibSQL(t, program) {
  const dir = mkdtempSync(join(tmpdir(), "rsqld-vectors-")), end = Date.now() + writeMilliseconds;
  t.after(() => rmSync(dir, { recursive: true }));
  for (let round = 0; round < urls.length || Date.now() < end; round++) {
    const run = (/** @type {string} */ url) => program(url, round).catch((error) => {
      t.diagnostic(`round ${round} has failed at ${url}`);
      throw error;
    });
    const want = await run(pathToFileURL(join(dir, `${round}.db`)).href);
    assertClose(await run(urls[round % urls.length]), want, `round ${round}`);
  }
}
