// The picture of the cluster: nodes on a ring, the messages between them, and the lines of a partition.

import { byId, svg, set, write, duration, calm } from "./dom.js";
import * as log from "./log.js";
import { describe, groups, leader } from "./state.js";

const center = { x: 240, y: 160 };
const ring = { x: 145, y: 100 };
const top = 64, bottom = 262; // of the centers of voters, without room for long names
const lineHeight = 16;
const radius = { voter: 30, learner: 18 };
const flight = 450; // milliseconds that a sampled message is visible

const picture = byId("picture");
const layers = Object.fromEntries(["cuts", "links", "messages", "nodes"].map((name) => [name, picture.appendChild(svg("g", { class: name }))]));
const nodes = new Map(); // the elements of each node by id
const links = new Map();
const flying = new Set(); // the followers to which a message is on its way

const point = (angle, factor = 1) => ({ x: center.x + Math.cos(angle) * ring.x * factor, y: center.y + Math.sin(angle) * ring.y * factor });

/** long reports whether a name does not fit into a disc. It then appears beside the disc, which shows the id. */
const long = (member) => member.name.length > 7;

/** fit moves the ring so that the voters use the height of the picture. room is the height of the names beside the discs. */
function fit(angles, room) {
  const heights = angles.map(Math.sin), least = Math.min(...heights), most = Math.max(...heights);
  if (most - least < 0.1) return;
  ring.y = (bottom - top - 2 * room) / (most - least);
  center.y = top + room - least * ring.y;
}

/** place returns the position and the angle of each member by id. Learners are outside of the ring. */
function place(members) {
  const voters = members.filter((m) => m.voter), learners = members.filter((m) => !m.voter), places = {};
  const step = (2 * Math.PI) / Math.max(voters.length, 1);
  fit(voters.map((_, i) => -Math.PI / 2 + i * step), members.some(long) ? lineHeight : 0);
  voters.forEach((m, i) => {
    const angle = -Math.PI / 2 + i * step;
    places[m.id] = { ...(voters.length > 1 ? point(angle) : center), angle, r: radius.voter };
  });
  learners.forEach((m, i) => {
    // Between two voters, unless there are more learners than voters.
    const turn = learners.length > voters.length ? (i * voters.length) / learners.length : Math.floor((i * voters.length) / learners.length);
    const angle = -Math.PI / 2 + step * (voters.length > 1 ? turn + 0.5 : turn + 0.25);
    const { x, y } = point(angle, 1.42);
    places[m.id] = { x, y: Math.min(Math.max(y, 40), 285), angle, r: radius.learner };
  });
  return places;
}

function newNode(member, select) {
  const parts = {
    disc: svg("circle", { class: "disc" }),
    timer: svg("circle", { class: "timer", pathLength: 100 }),
    name: svg("text", { class: "name", "text-anchor": "middle" }),
    label: svg("text", { class: "label", "text-anchor": "middle" }),
    full: svg("text", { class: "label full", "text-anchor": "middle" }),
    reads: svg("text", { class: "label reads", y: -2 }),
    unit: svg("text", { class: "label", y: 14 }),
  };
  const activate = (event) => {
    if (event.type === "keydown" && event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    select(member.id, parts.group);
  };
  parts.group = svg("g", { class: "node", role: "button", tabindex: 0, onclick: activate, onkeydown: activate },
    parts.disc, parts.timer, parts.name, parts.full, parts.label, parts.reads, parts.unit);
  layers.nodes.append(parts.group);
  return parts;
}

function drawNode(parts, m, at) {
  const r = m.report, term = r && !m.lost ? ` · term ${r.term}` : "";
  set(parts.group, { class: `node ${m.role}`, transform: `translate(${at.x} ${at.y})` });
  set(parts.disc, { r: at.r });
  const follows = r && !m.lost && m.role !== "leader" && m.voter;
  const share = follows ? Math.min(100, (100 * r.silence) / (r.timeout || 1)) : 0;
  set(parts.timer, { class: share > 60 ? "timer late" : "timer", r: at.r + 7, "stroke-dasharray": `${share.toFixed(0)} 100`, transform: "rotate(-90)" });
  set(parts.name, { y: 5 });
  const above = at.y < center.y - 10, outside = above ? -at.r - 14 : at.r + 24, room = long(m) ? lineHeight : 0;
  set(parts.full, { y: above ? outside - room : outside });
  set(parts.label, { y: above ? outside : outside + room });
  write(parts.name, room ? String(m.id) : m.name);
  write(parts.full, !room ? "" : m.name.length > 24 ? `${m.name.slice(0, 23)}…` : m.name);
  write(parts.label, m.role + (m.voter ? term : ""));
  // The reads are beside the disc, on its outer side if the picture has room there.
  const side = (at.x < center.x - 1) === (Math.abs(at.x - center.x) + at.r < 165) ? -1 : 1;
  const reads = !m.lost && r?.reads;
  for (const part of [parts.reads, parts.unit]) set(part, { x: side * (at.r + 11), "text-anchor": side < 0 ? "end" : "start" });
  write(parts.reads, reads ? String(reads) : "");
  write(parts.unit, reads ? "reads/s" : "");
}

/** draw shows a state. before is the previous one, whose difference tells which messages were sent. */
export function draw(state, before, select) {
  const members = state.members.map((m) => describe(state, m)), places = place(members), head = leader(state);
  for (const m of members) {
    if (!nodes.has(m.id)) nodes.set(m.id, newNode(m, select));
    drawNode(nodes.get(m.id), m, places[m.id]);
  }
  for (const [id, parts] of nodes) if (!places[id]) parts.group.remove(), nodes.delete(id);
  drawLinks(members, places, head);
  drawCuts(state, members, places);
  if (head && before) {
    const earlier = before.nodes[head.id]?.followers ?? [];
    for (const follower of head.followers ?? [])
      if (follower.match > (earlier.find((f) => f.id === follower.id)?.match ?? follower.match)) exchange(places[head.id], places[follower.id], follower.id);
  }
}

function drawLinks(members, places, head) {
  const shown = new Set();
  for (const m of members) {
    const link = head?.links.find((l) => l.to === m.id);
    if (!link || m.lost || !places[head.id]) continue;
    shown.add(m.id);
    if (!links.has(m.id)) {
      const parts = { line: svg("line"), text: svg("text", { "text-anchor": "middle" }) };
      links.set(m.id, parts);
      layers.links.append(parts.line, parts.text);
    }
    const { line, text } = links.get(m.id), a = places[head.id], b = places[m.id];
    set(line, { x1: a.x, y1: a.y, x2: b.x, y2: b.y });
    set(text, { x: (a.x + b.x) / 2, y: (a.y + b.y) / 2 + 4 });
    write(text, link.rtt ? duration(link.rtt) : "");
  }
  for (const [id, parts] of links) if (!shown.has(id)) parts.line.remove(), parts.text.remove(), links.delete(id);
}

/** drawCuts draws a dashed line from the center between neighbors that cannot reach each other. */
function drawCuts(state, members, places) {
  const group = groups(state), lines = [];
  const around = members.filter((m) => group[m.id] !== undefined).sort((a, b) => places[a.id].angle - places[b.id].angle);
  const parted = new Set(around.map((m) => group[m.id])).size > 1;
  for (let i = 0; parted && i < around.length; i++) {
    const a = around[i], b = around[(i + 1) % around.length];
    if (group[a.id] === group[b.id]) continue;
    let between = places[b.id].angle;
    if (i === around.length - 1) between += 2 * Math.PI;
    const end = point((places[a.id].angle + between) / 2, 1.55);
    lines.push(svg("line", { x1: center.x, y1: center.y, x2: end.x, y2: end.y }));
  }
  layers.cuts.replaceChildren(...lines);
  set(picture, { "data-cuts": lines.length });
}

/** fly moves a dot from a to b, if both nodes have a place in the picture. */
function fly(a, b, kind, time) {
  if (!a || !b || calm.matches || document.hidden) return Promise.resolve();
  const dot = layers.messages.appendChild(svg("circle", { class: kind, r: 4.5 }));
  const place = ({ x, y }) => `translate(${x}px, ${y}px)`;
  return dot.animate([{ transform: place(a) }, { transform: place(b) }], { duration: Math.max(time, 1), easing: "ease-in-out" }).finished.finally(() => dot.remove());
}

/** pulse shows that a node has applied a write. */
function pulse(id) {
  if (!calm.matches) nodes.get(id)?.disc.animate([{ strokeWidth: "9px" }, {}], { duration: 500 });
}

/** exchange shows a sampled append and its acknowledgement. */
async function exchange(from, to, id) {
  if (!to || flying.has(id)) return;
  flying.add(id);
  await fly(from, to, "append", flight);
  await fly(to, from, "ack", flight);
  flying.delete(id);
}

let traced; // the path of the newest call of trace

/** trace replays the way of a write in slow motion. It ends the replay of an earlier one. */
export function trace(path, state) {
  traced = path;
  const places = place(state.members.map((m) => describe(state, m)));
  const last = path.marks.at(-1)?.at || 1, slow = (at) => (at / last) * 2600;
  const when = (what, node) => path.marks.find((m) => m.what === what && (node === undefined || m.node === node))?.at;
  const later = (at, run) => setTimeout(() => traced === path && run(), slow(at));
  traceLog(path, later, last);
  const client = path.marks[0]?.node, started = when("appended");
  if (client !== path.leader) {
    later(0, () => fly(places[client], places[path.leader], "append", slow(started)));
    const done = when("applied", path.leader);
    later(done, () => fly(places[path.leader], places[client], "ack", slow(last - done)));
  }
  for (const m of path.marks) {
    if (m.what === "acknowledged") {
      const stored = when("stored", m.node) ?? (started + m.at) / 2;
      later(started, () => fly(places[path.leader], places[m.node], "append", slow(stored - started)));
      later(stored, () => fly(places[m.node], places[path.leader], "ack", slow(m.at - stored)));
    }
    if (m.what === "applied") later(m.at, () => pulse(m.node));
  }
}

/** traceLog replays the entry of a write in the logs. It becomes solid when a majority has it. */
function traceLog({ index, marks }, later, end) {
  const kinds = {};
  log.replay(index, kinds);
  for (const { at, node, what } of marks) {
    later(at, () => {
      if (what === "stored") kinds[node] ??= "stored";
      else if (what === "committed") for (const id in kinds) kinds[id] = "applied";
      else if (what === "applied") kinds[node] = "applied";
      else return;
      log.replay(index, kinds);
    });
  }
  later(end, () => log.replay());
}
