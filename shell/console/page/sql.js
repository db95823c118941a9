// The SQL editor.

import { database, request } from "./api.js";
import { isBound } from "./databases.js";
import { byId, count, duration, fill, html, set, tableLink, write } from "./dom.js";
import { regain } from "./focus.js";
import { unquoted } from "./hints.js";
import * as history from "./history.js";
import { keep, kept } from "./kept.js";
import { view } from "./path.js";
import { failure, plan, table } from "./results.js";
import { columnNames } from "./schema.js";
import { isQuery, split, tokens } from "./split.js";
import { Failed, took } from "./statement.js";
import { isReadOnly, level } from "./switches.js";
import { save, session } from "./tab.js";
import { colored, keywords } from "./words.js";

const common = "select from where insert into values update set delete create table".split(" "); // they are completed first
const maxRows = 10000; // of a query. The rows of other statements are all read, because they cannot be executed again.
const maxUndone = 20_000; // characters that replace can insert as an edit, which takes long for many lines
const badges = { none: "", open: "transaction open", failed: "transaction failed: run ROLLBACK" };
const control = /^(begin|commit|end|rollback|savepoint|release)\b/i;

const text = /** @type {HTMLTextAreaElement} */ (byId("text"));
const results = byId("results");
let running = null; // the AbortController of the running request
let pressed = null; // the button that had the focus when it was disabled
let inDoubt = false; // a node has failed since the last statement of the open transaction
let names = []; // of tables and columns
let options; // {state: the current state, replay: shows the way of a write}

/** chosen returns the selected part of the editor's text, or all of it if nothing is selected. */
const chosen = () => text.value.slice(text.selectionStart, text.selectionEnd) || text.value;

/** label tells on the button whether it runs a selection. */
function label() {
  byId("run").textContent = text.selectionStart === text.selectionEnd ? "Run" : "Run selection";
}

/** run executes the statements of a text until one fails, and shows their results. It returns true if none has failed. */
export async function run(sql = chosen(), explain = false) {
  if (byId("run").disabled) return false;
  const statements = split(sql);
  if (!statements.length) return text.focus();
  running = new AbortController();
  busy(true);
  history.remember(sql);
  results.replaceChildren();
  const stopClock = showClock();
  let wrote, failed, begun = 0;
  try {
    for (const { sql } of statements) {
      begun++;
      const explained = sql.replace(/^explain\s+(query\s+plan\s+)?/i, "");
      if (explain && control.test(explained)) {
        results.append(plan({ rows: [] }));
        continue;
      }
      const text = explain ? `explain query plan ${explained}` : sql, reads = isQuery(text);
      inDoubt = false;
      const readOnly = reads || explain || isReadOnly();
      const limit = reads ? maxRows : Infinity;
      const result = await session().execute(text, { level: level(), readOnly, signal: running.signal, limit });
      if (explain && result.error) result.error = uncreated(result.error, statements.slice(0, begun - 1));
      results.append(one(result, text, explain));
      if (result.wrote) wrote = result;
      if ((failed = result.error)) break;
    }
  } catch (error) {
    failed = error;
    results.append(failure({ message: error.message }));
  }
  stopClock();
  if (begun < statements.length) results.append(skipped(statements.length - begun));
  showSession();
  if (!explain && session().transaction === "none" && !statements.every(({ sql }) => isQuery(sql))) tables();
  if (wrote && session().transaction === "none" && !isBound()) await showPath(wrote);
  running = null;
  busy(false);
  return !failed;
}

/**
 * uncreated returns the error of Explain, with its cause if an earlier statement would create what is missing.
 * @param {import("./session.js").Failure} error @param {{sql: string}[]} earlier
 */
function uncreated(error, earlier) {
  const name = error.message.match(/(?:^no such \w+: |has no column named )(?:.*\.)?(.+)$/)?.[1].toLowerCase();
  const creates = ({ sql }) => /^(create|alter)\b/i.test(sql) && tokens(sql).map(unquoted).includes(name);
  if (!earlier.some(creates)) return error;
  const cause = "Explain has not created it, because it executes nothing. Run the statement that creates it first.";
  return { message: `${error.message}. ${cause}`, offset: error.offset };
}

/** skipped tells what an error has left undone. @param {number} n the number of statements after it */
function skipped(n) {
  const state = {
    none: "No transaction is open.",
    open: "A transaction is open: continue it, or undo it with ROLLBACK.",
    failed: "The transaction has failed: end it with ROLLBACK.",
  }[session().transaction];
  return html("p", { class: "quiet skipped" }, `Skipped ${count(n, "statement")} after the error. ${state}`);
}

/** again executes a query once more, in the open transaction if there is one, and throws its error. The node lets it only read. */
async function again(sql, order, given) {
  if (running) throw new Error("another statement is running");
  running = new AbortController();
  busy(true);
  try {
    const signal = AbortSignal.any([running.signal, given?.signal].filter(Boolean));
    const text = order ? `SELECT * FROM (${sql}\n) ${order}` : sql;
    const result = await session().execute(text, { ...given, level: level(), readOnly: true, signal });
    if (result.error) throw new Failed(result.error);
    return result;
  } finally {
    showSession();
    running = null;
    busy(false);
  }
}

/** showSession shows the state of the transaction, and keeps the session for a reload. */
function showSession() {
  const { transaction } = session();
  const badge = inDoubt && transaction === "open" ? "transaction may be lost: a node has failed" : badges[transaction];
  write(byId("open"), badge);
  byId("open").hidden = !badge;
  byId("database").disabled = Boolean(running || badge);
  save();
}

/** doubt tells that a failure may have ended the open transaction. Only its next statement can find out. */
export function doubt() {
  inDoubt = session().transaction === "open";
  if (inDoubt) showSession();
}

/** showClock shows below the results for how long the statements have been running, until the returned function is called. */
function showClock() {
  const began = performance.now();
  const line = html("p", { class: "quiet" });
  const timer = setInterval(() => {
    write(line, `Running for ${duration((performance.now() - began) * 1000)}.`);
    results.append(line);
  }, 1000);
  return () => {
    clearInterval(timer);
    line.remove();
  };
}

function one(result, sql, explain) {
  if (result.error) return failure(result.error, sql);
  if (explain) return plan(result);
  if (result.columns.length) return table(result, (order, given) => again(sql, order, given));
  const counts = result.changed || /^(insert|replace|update|delete|with)\b/i.test(sql);
  return html("p", { class: "done" }, counts ? `${count(result.changed, "row")} changed.` : "Done.");
}

/** showPath asks the nodes for the way of the last write. */
async function showPath({ index, began }) {
  try {
    const path = await (await request(`/v1/path?index=${index}`, { signal: running.signal })).json();
    if (!path.marks.length) return;
    results.append(view(path, took(began), options.state(), () => options.replay(path)));
    options.replay(path);
  } catch (error) {
    if (!running.signal.aborted) results.append(failure({ message: `The path of this write is not known: ${error.message}` }));
  }
}

function busy(on) {
  const focused = document.activeElement;
  if (focused.matches("#run, #explain, #stop")) pressed ??= focused.id === "stop" ? byId("run") : focused;
  byId("run").disabled = byId("explain").disabled = on;
  byId("stop").disabled = !on;
  byId("database").disabled = on || !byId("open").hidden; // statements and transactions stay in their database
  set(results, { "aria-busy": on });
  // On Stop, a second Enter would interrupt the statement. From the row of the buttons, Tab leads there.
  if (on && focused === pressed) byId("actions").focus({ preventScroll: true });
  if (on || !pressed) return;
  if (focused.id === "actions") pressed.focus({ preventScroll: true });
  else regain(pressed);
  pressed = null;
}

/** tables reads the names for completions, and shows a link to each table. */
export async function tables() {
  const asked = database();
  try {
    const pairs = await columnNames();
    if (asked !== database()) return;
    names = [...new Set(pairs.flat())];
    fill(byId("tables"), [...new Set(pairs.map(([table]) => table))].map(tableLink));
  } catch (error) {
    if (asked === database()) fill(byId("tables"), html("span", { class: "quiet" }, error.message));
  }
}

/** reset removes all that belongs to another database. The text of the editor stays. Nothing runs before the first call. */
export function reset() {
  names = [];
  fill(results);
  fill(byId("tables"));
  history.show();
  busy(Boolean(running));
  showSession();
}

/** paint repeats the text in colors, behind the transparent text of the editor. */
function paint() {
  fill(byId("colors"), colored(text.value), "\n");
  byId("colors").scrollTop = text.scrollTop;
}

/** replace replaces a part of the text, and focuses it. @param {number} from @param {number} to @param {string} by */
function replace(from, to, by) {
  text.focus({ preventScroll: true });
  text.setSelectionRange(from, to);
  // Only this command keeps the steps of Ctrl-Z right. After another change, they must go, as they do with the element.
  if (by.length <= maxUndone && document.execCommand("insertText", false, by)) return;
  text.setRangeText(by, from, to, "end");
  byId("sheet").append(text);
  text.focus();
  text.dispatchEvent(new Event("input"));
}

/**
 * type replaces the text of the editor, whose draft goes into the history. The focus stays where it is.
 * @param {string} sql @param {boolean} [now] executes the text
 */
export function type(sql, now) {
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  history.rescue(text.value);
  replace(0, text.value.length, sql);
  focused.focus({ preventScroll: true });
  if (now) return run(sql);
}

const word = () => text.value.slice(0, text.selectionStart).match(/[\w$]+$/)?.[0] ?? "";

/** complete shows the words that begin like the one before the cursor. */
function complete() {
  const begun = word().toLowerCase();
  const found = begun ? [...new Set([...names, ...common, ...keywords.map((k) => k.toLowerCase())])].filter((w) => w.toLowerCase().startsWith(begun) && w.toLowerCase() !== begun).slice(0, 7) : [];
  byId("words").replaceChildren(...found.map((w) => html("button", { type: "button", onclick: () => accept(w) }, w)));
}

function accept(full) {
  replace(text.selectionStart - word().length, text.selectionStart, full);
}

/** start connects the editor with the page. */
export function start(given) {
  options = given;
  text.value = kept("draft") ?? "";
  paint();
  byId("run").addEventListener("click", () => run());
  byId("explain").addEventListener("click", () => run(undefined, true));
  byId("stop").addEventListener("click", () => running?.abort());
  byId("history").addEventListener("change", (event) => event.target.value && type(event.target.value));
  text.addEventListener("input", () => keep("draft", text.value));
  text.addEventListener("input", () => history.select(text.value));
  text.addEventListener("input", complete);
  text.addEventListener("input", label);
  text.addEventListener("input", paint);
  text.addEventListener("scroll", () => (byId("colors").scrollTop = text.scrollTop));
  addEventListener("pageshow", showSession);
  document.addEventListener("selectionchange", label);
  text.addEventListener("keydown", (event) => {
    if (!(event.ctrlKey || event.metaKey)) return;
    if (event.key === "Enter") run();
    else if (event.key === " ") byId("words").firstElementChild?.click();
    else return;
    event.preventDefault();
  });
}
