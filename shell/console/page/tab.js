// @ts-check
// The sessions of the editor: a tab has one for each database. A reload keeps their pragmas and counters, and loses a transaction.

import { database, token } from "./api.js";
import { openSession } from "./statement.js";
import { isReadOnly } from "./switches.js";

/** @import { Saved, Session } from "./session.js" */

const key = "rsqld-sessions";
const reloaded = "The transaction was rolled back, because the page was loaded again.";

/** @type {Map<string, Session>} */
let sessions = new Map();
/** @type {string | null} the token of their user */
let owner = null;
let hidden = false; // the page was left, and what it has stored then must stay

/** session returns the session in the selected database. */
export function session() {
  if (owner !== token()) [sessions, owner] = [new Map(), token()];
  const found = sessions.get(database()) ?? openSession(database());
  sessions.set(database(), found);
  return found;
}

/** obstacle returns why the page may not write other than by a statement of the user, or an empty text. */
export function obstacle() {
  if (isReadOnly()) return "The switch read-only is on. Turn it off to change rows.";
  if (session().transaction !== "open") return "";
  return "The SQL editor has an open transaction, which a write here could end. Commit it or roll it back first.";
}

/** save stores the sessions for the next page of this tab. @param {boolean} [left] this page has ended */
export function save(left = false) {
  if (hidden) return;
  hidden = left;
  const saved = owner === token() ? [...sessions].map(([name, s]) => [name, s.save(reloaded)]) : [];
  sessionStorage.setItem(key, JSON.stringify({ left, saved }));
}

/** restore continues the sessions of the previous page. A duplicate of a tab has the storage of a page that goes on, and begins new ones. */
function restore() {
  /** @type {{left?: boolean, saved?: [string, Saved][]}} */
  const { left, saved = [] } = JSON.parse(sessionStorage.getItem(key) ?? "{}");
  const discarded = "wasDiscarded" in document && document.wasDiscarded; // the browser has unloaded a hidden tab without an event
  sessions = new Map(left || discarded ? saved.map(([name, state]) => [name, openSession(name, state)]) : []);
  [owner, hidden] = [token(), false];
  save();
}

/** end ends all sessions. */
export const end = () => Promise.all([...sessions.values()].map((s) => s.close()));

restore();
addEventListener("pageshow", (event) => event.persisted && restore());
addEventListener("pagehide", () => {
  save(true);
  end();
});
