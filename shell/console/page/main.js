// The page: it connects the stream of states with the parts that show them.

import * as account from "./account.js";
import { database, request, token, watch } from "./api.js";
import * as databases from "./databases.js";
import * as demo from "./demo.js";
import * as details from "./details.js";
import { byId, count, duration, fill, html, set, write } from "./dom.js";
import * as events from "./events.js";
import { refill, reveal } from "./focus.js";
import { Refused } from "./http.js";
import * as log from "./log.js";
import * as picture from "./picture.js";
import * as problems from "./problems.js";
import { failure } from "./results.js";
import * as sql from "./sql.js";
import { States, configuration, groups, leader } from "./state.js";
import * as switches from "./switches.js";

const retryTime = 300; // milliseconds between two attempts to connect
const silentSeconds = 3; // a node reports twice a second
const states = new States();
let endFirstWait; // called when the first state has arrived, or none can
const firstState = new Promise((resolve) => (endFirstWait = resolve));
const members = () => firstState.then(() => states.current?.members ?? []);
let drawn; // the state that the page shows
let scheduled = false;
/** @type {AbortController | undefined} */
let connection; // set while states arrive

/** draw shows the current or the selected state, at most once for each picture of the screen. */
function draw() {
  if (scheduled) return;
  scheduled = true;
  requestAnimationFrame(() => {
    scheduled = false;
    const past = events.time(), state = past === null ? states.current : states.at(past);
    if (!state) return;
    picture.draw(state, drawn && state.t > drawn.t ? drawn : undefined, (id, disc) => details.open(drawn, id, disc));
    details.draw(state);
    log.draw(state);
    events.draw(states);
    if (connection) summarize(state);
    if (!drawn) performance.mark("first picture");
    drawn = state;
  });
}

function summarize(state) {
  const head = leader(state), voters = configuration(state), group = groups(state);
  const up = state.members.filter((m) => voters.includes(m.id) && !state.lost[m.id] && (!head || group[m.id] === group[head.id])).length;
  const who = head ? `${head.name} leads, term ${head.term}` : "no leader";
  const warnings = problems.count(), health = warnings ? ` · ${count(warnings, "warning")}` : "";
  write(byId("summary"), `${up} of ${voters.length} voters · ${who}${health}`);
  byId("summary").className = !head ? "bad" : warnings || up < voters.length ? "fair" : warnings === 0 ? "good" : "";
  const reports = Object.values(state.nodes).filter((r) => !state.lost[r.id]);
  const rate = states.writesPerSecond(state), newest = Math.max(0, ...reports.map((r) => r.commit));
  const slow = Math.max(0, ...reports.map((r) => r.slow)); // of the newest writes
  const figures = {
    "writes": `${rate.toFixed(rate > 0 && rate < 10 ? 1 : 0)}/s`,
    "99 % within": slow ? duration(slow) : "–",
    "lag": String(newest - Math.min(newest, ...reports.map((r) => r.applied))),
  };
  const list = byId("figures");
  if (!list.childElementCount) list.append(...Object.keys(figures).map((name) => html("div", {}, html("dt", {}, name), html("dd"))));
  Object.values(figures).forEach((value, i) => write(list.children[i].lastChild, value));
}

/** mayEndTransaction reports whether the leader has failed. In a demo, any node may have had the editor's session. */
const mayEndTransaction = (before, now) =>
  Object.keys(now.lost).some((id) => !before.lost[id] && (demo.isDemo() || leader(before)?.id === Number(id)));

/** follow opens the view and reads the stream, and connects again after an error. A bound user has no stream. */
async function follow() {
  for (let identified = false; ; ) {
    try {
      if (!identified) {
        await databases.identify();
        identified = true;
        sql.reset();
        navigate();
      }
      if (databases.isBound()) {
        problems.show(undefined);
        return write(byId("summary"), `Database ${database()}`);
      }
      // A demo is silent while all of its nodes are stopped.
      await watch(demo.isDemo() ? "/console/demo/watch" : "/v1/watch", demo.isDemo() ? 0 : silentSeconds, (message) => {
        if (!connection) {
          connection = new AbortController();
          problems.follow(connection.signal, draw);
          document.body.classList.remove("offline");
        }
        const before = states.current;
        states.receive(message);
        if (before && mayEndTransaction(before, states.current)) sql.doubt();
        endFirstWait();
        draw();
        if (demo.isDemo()) demo.advance();
      });
    } catch (error) {
      endFirstWait();
      if (connection) sql.doubt();
      connection?.abort();
      connection = undefined;
      if (error instanceof Refused && (error.status === 401 || error.status === 403)) return account.ask(error.message);
      const pages = Object.values(states.current?.nodes ?? {}).filter((r) => r.http && r.http !== location.origin);
      fill(byId("summary"), "No connection with this node. ", pages.map((r) => [html("a", { href: `${r.http}/${location.search}` }, `Open ${r.name}`), " "]));
      byId("summary").className = "bad";
      document.body.classList.add("offline");
      problems.show([{ text: `this node does not answer: ${error.message}`,
        remedy: "the page shows an old state; open that of another node, or run `rsqld status`" }]);
    }
    await new Promise((resolve) => setTimeout(resolve, retryTime));
  }
}

/** navigate shows the view that the address names: none, #sql, #activity, #data or #data/TABLE. */
async function navigate() {
  const [, named = "overview", table] = location.hash.match(/^#(sql|data|activity)(?:\/(.*))?$/) ?? [];
  const view = databases.isBound() && named !== "data" ? "sql" : named;
  document.body.dataset.view = view;
  switches.showIn(view);
  for (const link of byId("views").children) set(link, { "aria-current": link.hash === `#${view}` && "page" });
  if (!token()) return;
  databases.refresh();
  if (view === "activity") return (await import("./activity.js").catch(() => unloaded(byId("lists"))))?.show(members);
  if (view !== "data") return sql.tables();
  const name = table === undefined ? undefined : new URLSearchParams(`name=${table}`).get("name"); // it also decodes a damaged address
  (await import("./data.js").catch(() => unloaded(byId("table"))))?.show(name);
}

/**
 * unloaded stands in for a view whose modules have not arrived. A browser asks for them again only for a new page, and
 * would replace this page by an error while the node is down.
 * @param {HTMLElement} place @returns {undefined}
 */
function unloaded(place) {
  const onclick = () => request("/v1/user").then(() => location.reload(), navigate);
  const again = html("button", { type: "button", "data-focus": "again", onclick }, "Refresh");
  const message = "The node did not answer when this view was opened. Once it does, Refresh loads the page again.";
  refill(place, place.id === "table" && html("div", { class: "tools" }, again), failure({ message }));
  if (place.id === "lists") byId("ask").onclick = onclick;
}

addEventListener("hashchange", navigate);
addEventListener("newdatabase", navigate);
// All other users have a stream of states, which ends with their token.
addEventListener("revoked", (event) => databases.isBound() && account.ask(/** @type {ErrorEvent} */ (event).message));
addEventListener("focusin", reveal);
byId("level").addEventListener("change", () => document.body.dataset.view === "data" && navigate());

async function begin() {
  if (!token()) {
    navigate();
    return account.ask();
  }
  account.show();
  follow();
}

databases.start((chosen) => {
  sql.reset();
  if (chosen && location.hash.startsWith("#data/")) history.replaceState(null, "", "#data"); // the table belongs to the other database
  navigate();
});
account.start(begin);
events.start(states, draw);
sql.start({ state: () => states.current, replay: (path) => drawn && picture.trace(path, states.current) });
let refused;
await demo.login().catch((error) => (refused = error.message));
if (demo.isDemo()) await demo.start(states, sql.type);
if (refused) account.ask(refused);
else begin();
