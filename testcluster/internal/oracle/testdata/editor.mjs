// @ts-check
// Runs texts in one session of the console's editor, and prints a reply to each as JSON.

import { Session } from "../../../../shell/console/page/session.js";
import { split } from "../../../../shell/console/page/split.js";

const { process } = /** @type {{process: {argv: string[], env: Record<string, string>}}} */ (/** @type {unknown} */ (globalThis));
const [origin, database, ...texts] = process.argv.slice(2);
const session = new Session({ origin, database, token: () => process.env.RSQLD_TOKEN });

/** @param {string} text */
async function run(text) {
  /** @type {string[]} */
  let rows = [];
  for (const { sql } of split(text)) {
    const result = await session.execute(sql);
    if (result.error) return { error: result.error.message };
    rows = result.rows.map((row) => row.map((value) => ("value" in value ? value.value : value.type)).join("|"));
  }
  return { rows };
}

const replies = [];
for (const text of texts) replies.push(await run(text));
await session.close();
console.log(JSON.stringify(replies));
