// The SQL editor.

import { database, request } from "./api.js";
import { isBound } from "./databases.js";
import { byId, count, duration, fill, html, set, tableLink, write } from "./dom.js";
import { view } from "./path.js";
import { failure, plan, table } from "./results.js";
import { columnNames } from "./schema.js";
import { isQuery, split } from "./split.js";
import { Failed, took } from "./statement.js";
import { save, session } from "./tab.js";
import { colored, keywords } from "./words.js";

const common = "select from where insert into values update set delete create table".split(" "); // they are completed first
const maxRows = 10000; // of a query. The rows of other statements are all read, because they cannot be executed again.
const maxHistory = 50;
const badges = { none: "", open: "transaction open", failed: "transaction failed: run ROLLBACK" };
const earlier = () => `rsqld-history/${database()}`;

const text = byId("text"), results = byId("results");
let running = null; // the AbortController of the running request
let names = []; // of tables and columns
let options; // {state: the current state, replay: shows the way of a write}

const past = () => JSON.parse(sessionStorage.getItem(earlier()) ?? "[]");

function remember(sql) {
  sessionStorage.setItem(earlier(), JSON.stringify([sql, ...past().filter((s) => s !== sql)].slice(0, maxHistory)));
  fillHistory();
}

function fillHistory() {
  byId("history").replaceChildren(html("option", { value: "" }, "–"), ...past().map((sql) => html("option", { value: sql }, sql.replace(/\s+/g, " ").slice(0, 80))));
}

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
  remember(sql);
  results.replaceChildren();
  const stopClock = showClock();
  let wrote, failed, begun = 0;
  try {
    for (const { sql } of statements) {
      begun++;
      const text = explain ? `explain query plan ${sql}` : sql, reads = isQuery(text);
      const readOnly = reads || explain || byId("readonly").checked;
      const result = await session().execute(text, { level: byId("level").value, readOnly, signal: running.signal, limit: reads ? maxRows : Infinity });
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
  if (wrote && /\b(create|drop|alter)\b/i.test(sql)) tables();
  if (wrote && session().transaction === "none" && !isBound()) await showPath(wrote);
  running = null;
  busy(false);
  return !failed;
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
    const result = await session().execute(text, { ...given, level: byId("level").value, readOnly: true, signal });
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
  const badge = badges[session().transaction];
  write(byId("open"), badge);
  byId("open").hidden = !badge;
  byId("database").disabled = Boolean(running || badge);
  save();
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
  return html("p", { class: "done" }, result.changed ? `${count(result.changed, "row")} changed.` : "Done.");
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
  byId("run").disabled = byId("explain").disabled = on;
  byId("stop").disabled = !on;
  byId("database").disabled = on || !byId("open").hidden; // statements and transactions stay in their database
  set(results, { "aria-busy": on });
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
  fillHistory();
  busy(Boolean(running));
  showSession();
}

/** paint repeats the text in colors, behind the transparent text of the editor. */
function paint() {
  fill(byId("colors"), colored(text.value), "\n");
  byId("colors").scrollTop = text.scrollTop;
}

/** type replaces the text of the editor, and executes it if now is true. */
export function type(sql, now) {
  text.value = sql;
  paint();
  complete();
  label();
  if (now) return run(sql);
  text.focus();
}

const word = () => text.value.slice(0, text.selectionStart).match(/[\w$]+$/)?.[0] ?? "";

/** complete shows the words that begin like the one before the cursor. */
function complete() {
  const begun = word().toLowerCase();
  const found = begun ? [...new Set([...names, ...common, ...keywords.map((k) => k.toLowerCase())])].filter((w) => w.toLowerCase().startsWith(begun) && w.toLowerCase() !== begun).slice(0, 7) : [];
  byId("words").replaceChildren(...found.map((w) => html("button", { type: "button", onclick: () => accept(w) }, w)));
}

function accept(full) {
  const end = text.selectionStart;
  text.setRangeText(full, end - word().length, end, "end");
  paint();
  text.focus();
  complete();
}

/** start connects the editor with the page. */
export function start(given) {
  options = given;
  fillHistory();
  byId("run").addEventListener("click", () => run());
  byId("explain").addEventListener("click", () => run(undefined, true));
  byId("stop").addEventListener("click", () => running?.abort());
  byId("history").addEventListener("change", (event) => event.target.value && type(event.target.value));
  text.addEventListener("input", complete);
  text.addEventListener("input", label);
  text.addEventListener("input", paint);
  text.addEventListener("scroll", () => (byId("colors").scrollTop = text.scrollTop));
  addEventListener("pageshow", paint); // the browser may have restored the text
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
