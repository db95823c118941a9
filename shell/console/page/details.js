// @ts-check
// The box beside the disc of a node. It follows the state of the node while it is open, and stays within the window.

import * as demo from "./demo.js";
import { byId, fill, html, size, write } from "./dom.js";
import { refill } from "./focus.js";
import { describe } from "./state.js";

const margin = 8; // pixels
const box = byId("details");
const title = html("h3");
const facts = html("div");
const actions = html("div", { class: "actions" });
const told = html("p", { role: "status" });

/** @type {{id: number, disc: Element, facts?: string, lost?: boolean} | undefined} the node, and what is drawn */
let shown;

/** open shows a node. @param {any} state @param {number} id @param {Element} disc */
export function open(state, id, disc) {
  shown = { id, disc };
  write(told, "");
  box.showPopover();
  draw(state);
  place();
  box.focus();
}

/** draw shows a state. Unchanged parts stay, because the user may be selecting or clicking them. @param {any} state */
export function draw(state) {
  if (!shown || !box.matches(":popover-open")) return;
  const found = state.members.find((/** @type {{id: number}} */ m) => m.id === shown?.id);
  if (!found) return box.hidePopover();
  const member = describe(state, found);
  const rows = Object.entries(factsOf(member));
  const page = member.report?.http;
  const drawn = JSON.stringify([rows, member.lost, page]);
  write(title, member.name);
  if (drawn !== shown.facts) {
    const link = { id: "other-page", href: `${page}/${location.search}`, rel: "noreferrer" };
    refill(facts, member.lost && html("p", { class: "lost" }, member.lost),
      html("dl", {}, rows.map(([name, value]) => [html("dt", {}, name), html("dd", {}, value)])),
      page && page !== location.origin && html("a", link, "Open the page of this node"));
  }
  if (Boolean(member.lost) !== shown.lost) refill(actions, demo.isDemo() && demo.actions(member, told));
  Object.assign(shown, { facts: drawn, lost: Boolean(member.lost) });
}

/** @param {any} member */
function factsOf({ report: r, lost, address }) {
  if (!r || lost) return { address };
  return {
    role: `${r.role}, term ${r.term}`, address: r.address, version: r.version, applied: `entry ${r.applied}`,
    "election timeout": `${r.timeout} ms`, "database files": size(r.database), log: size(r.log),
    "free on disk": r.free ? size(r.free) : "unknown", ...(r.reads !== undefined && { reads: `${r.reads}/s` }),
    "consistency check": r.compared ? `${new Date(r.compared).toLocaleString()}: ${r.comparison}` : "none yet",
  };
}

function place() {
  if (!shown) return;
  const at = shown.disc.getBoundingClientRect();
  const own = box.getBoundingClientRect();
  box.style.left = `${Math.max(margin, Math.min(at.right + margin, innerWidth - own.width - margin))}px`;
  box.style.top = `${Math.max(margin, Math.min(at.top, innerHeight - own.height - margin))}px`;
}

fill(box, title, facts, actions, told);
new ResizeObserver(place).observe(box);
addEventListener("resize", place);
