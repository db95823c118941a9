// @ts-check
// Statements at a node of a demo that is cut off from the majority. The editor's session would leave such a node.

import { database, token } from "./api.js";
import { html } from "./dom.js";
import { Session } from "./session.js";
import { Failed } from "./statement.js";
import { isReadOnly } from "./switches.js";
import { show } from "./value.js";
import { colored } from "./words.js";

/** @param {string} node @param {string} sql @param {import("./session.js").Options} options */
const executeAt = (node, sql, options) =>
  new Session({ origin: `/console/demo/nodes/${node}`, token, database: database() }).execute(sql, options);

/** @param {string} sql @param {HTMLElement} answer */
const exchange = (sql, answer) => html("div", { class: "exchange" }, html("pre", {}, colored(sql)), answer);

/** refusedWrite shows how a node refuses a write. Any other outcome is an error. @param {string} node */
export async function refusedWrite(node) {
  const sql = "insert into lesson values('written to the minority')";
  const { error } = await executeAt(node, sql, { readOnly: isReadOnly() });
  if (!error) throw new Error(`${node} has reached a majority, so the network is not cut. Begin the lesson again.`);
  if (error.code !== "NO_QUORUM") throw new Failed(error);
  return exchange(sql, html("p", { class: "failed" }, `${node} refuses: ${error.message}`));
}

/** localRead shows the newest row that a node has. @param {string} node */
export async function localRead(node) {
  const sql = "select text from lesson order by rowid desc limit 1";
  const { error, rows } = await executeAt(node, sql, { level: "local", readOnly: true });
  if (error) throw new Failed(error);
  return exchange(sql, html("p", {}, `${node} answers at level local: ${rows.flat().map((value) => show(value))}`));
}
