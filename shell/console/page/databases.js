// @ts-check
// The choice of the database in which the page executes SQL.

import { addressed, database, request, setDatabase } from "./api.js";
import { byId, fill, html, write } from "./dom.js";

const choice = /** @type {HTMLSelectElement} */ (byId("database"));
let bound = false, admin = false;
let listed = ""; // the options as text. Replacing them would close an open list.

/** isBound reports whether the user has one database, and may not see the cluster. */
export const isBound = () => bound;

/** isAdmin reports whether the user has the role admin. */
export const isAdmin = () => admin;

/** identify asks the node whether the token selects a database. */
export async function identify() {
  /** @type {{role: string, database?: string}} */
  const user = await (await request("/v1/user")).json();
  admin = user.role === "admin";
  bound = Boolean(user.database);
  if (user.database) setDatabase(user.database);
  document.body.classList.toggle("bound", bound);
}

/** refresh shows the databases if there is a choice. A dropped one stays selected, so that no statement reaches another one by surprise. */
export async function refresh() {
  if (bound) return;
  /** @type {{databases: {name: string}[]} | undefined} */
  const answer = await request("/v1/databases").then((response) => response.json()).catch(() => undefined); // the summary shows a lost connection
  if (!answer) return;
  const names = answer.databases.map((d) => d.name), missing = !names.includes(database());
  if (missing) names.unshift(database());
  if (listed !== (listed = String(names))) fill(choice, names.map((name) => html("option", { value: name }, name)));
  choice.value = database();
  byId("databases").hidden = names.length < 2;
  write(byId("dropped"), missing ? `The database ${database()} was dropped or has never existed. Choose another one.` : "");
}

/** start calls changed after the user has chosen another database, or has gone back to the address of one. @param {(chosen: boolean) => void} changed */
export function start(changed) {
  choice.addEventListener("change", () => {
    setDatabase(choice.value);
    changed(true);
  });
  addEventListener("popstate", () => {
    if (addressed() === database()) return;
    if (bound || choice.disabled) return setDatabase(database());
    setDatabase(addressed());
    changed(false);
  });
  addEventListener("nodatabase", refresh);
  addEventListener("focus", () => listed && refresh());
}
