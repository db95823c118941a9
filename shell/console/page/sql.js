// The SQL editor.

import { Refused, request } from "./api.js";
import { byId, duration, html, set, write } from "./dom.js";
import { view } from "./path.js";
import { failure, plan, table } from "./results.js";
import { split } from "./split.js";
import { Session, took } from "./statement.js";

const keywords = ("select from where insert into values update set delete create table index view trigger drop alter add column primary key unique not null default " +
  "references foreign check join left on group by having order limit offset distinct union all case when then else end exists between like returning begin concurrent commit rollback explain").split(" ");
const maxHistory = 50;
const earlier = "rsqld-history";

const text = byId("text"), results = byId("results");
const session = new Session();
let running = null; // the AbortController of the running request
let names = []; // of tables and columns
let options; // {state: the current state, replay: shows the way of a write}

const past = () => JSON.parse(sessionStorage.getItem(earlier) ?? "[]");

function remember(sql) {
  sessionStorage.setItem(earlier, JSON.stringify([sql, ...past().filter((s) => s !== sql)].slice(0, maxHistory)));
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
  if (running) return false;
  const statements = split(sql);
  if (!statements.length) return text.focus();
  running = new AbortController();
  busy(true);
  remember(sql);
  results.replaceChildren();
  const stopClock = showClock();
  let wrote, failed, doubtful;
  try {
    for (const { sql } of statements) {
      const text = explain ? `explain query plan ${sql}` : sql;
      doubtful = !explain && !byId("readonly").checked && (session.baton ? /^(commit|end|release)\b/i.test(sql) : !/^(select|values|explain)\b/i.test(sql));
      const result = await session.execute(text, { level: byId("level").value, readOnly: byId("readonly").checked, signal: running.signal });
      results.append(one(result, text, explain));
      if (result.wrote) wrote = result;
      if ((failed = result.error)) break;
    }
  } catch (error) {
    failed = error;
    // A transaction outlives a SELECT that is stopped. If the node cannot close its stream, the stream is gone or expires.
    session.close().catch(() => {});
    const stopped = running.signal.aborted;
    const refused = !stopped && error instanceof Refused;
    const reason = refused ? error.message : stopped ? "The statement was stopped." : `The node does not answer: ${error.message}.`;
    results.append(failure({ message: doubtful && !refused ? `${reason} The outcome is unknown: check whether it was executed before you repeat it.` : reason }));
  }
  stopClock();
  byId("open").hidden = !session.baton;
  if (wrote && /\b(create|drop|alter)\b/i.test(sql)) tables();
  if (wrote && !session.baton) await showPath(wrote);
  running = null;
  busy(false);
  return !failed;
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
  if (result.columns.length) return table(result);
  return html("p", { class: "done" }, result.changed ? `${result.changed} ${result.changed === 1 ? "row" : "rows"} changed.` : "Done.");
}

/** showPath asks the nodes for the way of the last write. */
async function showPath({ index, began }) {
  try {
    const path = await (await request(`/v1/path?index=${index}`)).json();
    if (!path.marks.length) return;
    results.append(view(path, took(began), options.state(), () => options.replay(path)));
    options.replay(path);
  } catch (error) {
    results.append(failure({ message: `The path of this write is not known: ${error.message}` }));
  }
}

function busy(on) {
  byId("run").disabled = byId("explain").disabled = on;
  byId("stop").disabled = !on;
  set(results, { "aria-busy": on });
}

/** tables reads the schema. */
export async function tables() {
  const sql = "select m.name, m.type, c.name, c.type, c.pk from sqlite_schema m join pragma_table_info(m.name) c where m.type in ('table', 'view') and m.name not like 'sqlite\\_%' escape '\\' order by m.name, c.cid";
  let rows;
  try {
    const result = await new Session().execute(sql);
    if (result.error) throw new Error(result.error.message);
    rows = result.rows.map((row) => row.map((v) => v.value));
  } catch (error) {
    byId("tables").replaceChildren(html("p", { class: "quiet" }, error.message));
    return;
  }
  const found = Map.groupBy(rows, (row) => row[0]);
  names = [...new Set(rows.flatMap((row) => [row[0], row[2]]))];
  const quote = (name) => (/^[a-z_]\w*$/i.test(name) ? name : `"${name.replaceAll('"', '""')}"`);
  byId("tables").replaceChildren(...[...found].map(([name, columns]) =>
    html("details", {}, html("summary", {}, name, " ", html("span", { class: "quiet" }, columns[0][1] === "view" ? "view" : `${columns.length} ${columns.length === 1 ? "column" : "columns"}`)),
      html("ul", {}, columns.map((c) => html("li", {}, c[2], " ", html("span", { class: "quiet" }, c[3].toLowerCase(), c[4] > 0 ? " primary key" : "")))),
      html("button", { type: "button", onclick: () => type(`select * from ${quote(name)} limit 100;`, true) }, "Show rows"))));
  if (!found.size) byId("tables").append(html("p", { class: "quiet" }, "There are no tables yet."));
}

/** type replaces the text of the editor, and executes it if now is true. */
export function type(sql, now) {
  text.value = sql;
  complete();
  label();
  if (now) return run(sql);
  text.focus();
}

const word = () => text.value.slice(0, text.selectionStart).match(/[\w$]+$/)?.[0] ?? "";

/** complete shows the words that begin like the one before the cursor. */
function complete() {
  const begun = word().toLowerCase();
  const found = begun ? [...names, ...keywords].filter((w) => w.toLowerCase().startsWith(begun) && w.toLowerCase() !== begun).slice(0, 7) : [];
  byId("words").replaceChildren(...found.map((w) => html("button", { type: "button", onclick: () => accept(w) }, w)));
}

function accept(full) {
  const end = text.selectionStart;
  text.setRangeText(full, end - word().length, end, "end");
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
  document.addEventListener("selectionchange", label);
  text.addEventListener("keydown", (event) => {
    if (!(event.ctrlKey || event.metaKey)) return;
    if (event.key === "Enter") run();
    else if (event.key === " ") byId("words").firstElementChild?.click();
    else return;
    event.preventDefault();
  });
}
