// The lessons of `rsqld demo` about consensus, on the real cluster. Only the page of a demo loads them.

import { request } from "./api.js";
import { command, others, up } from "./demo.js";
import { byId, html, write } from "./dom.js";
import { refill } from "./focus.js";
import { localRead, refusedWrite } from "./minority.js";
import { configuration, leader } from "./state.js";
import { session } from "./tab.js";

const name = (state, id) => state.members.find((m) => m.id === id)?.name;
const all = (state) => state.members.map((m) => m.name);
const equal = (state) => {
  const head = leader(state);
  return head && up(state).length === state.members.length && up(state).every((m) => state.nodes[m.id].term === head.term && state.nodes[m.id].applied >= head.commit);
};
/** shared reports whether the newest member answers at least half as many reads as the busiest one. @param {any} state */
const shared = (state) => {
  const newest = state.nodes[state.members.at(-1).id]?.reads;
  return newest > 0 && up(state).every((m) => state.nodes[m.id].reads <= 2 * newest);
};
const restart = { text: "Restart it. It has kept its log, its term and its vote.", label: "Restart the node", run: (_, m) => [["restart", m.leader]], done: equal };
const insert = (text) => `create table if not exists lesson(text);\ninsert into lesson values('${text}') returning rowid, text;`;

/** preparation returns the step before a lesson, which passes by itself in a healthy cluster. @param {number} voters */
const preparation = (voters) => ({
  text: `The lesson needs a healthy cluster${voters > 1 ? ` of ${voters} voters` : ""}. Restart the nodes that are ` +
    "down, and heal the network.",
  label: "Prepare the cluster",
  run: (s) => [["heal"], ...s.members.filter((m) => s.lost[m.id]).map((m) => ["restart", m.name]),
    ...Array.from({ length: voters - configuration(s).length }, () => ["add"])],
  done: (s) => equal(s) && configuration(s).length >= voters,
});

// Each step has a text, optional actions (reads, and commands, SQL or something to show), and a condition on the real
// state. m remembers the state at the start. A step whose effect the state does not show is required: it waits for its
// button. A lesson needs three voters, unless it names fewer.
const lessons = [
  { title: "The leader fails", steps: [
    { text: "The node with the thick ring leads. All writes go through it. Stop it as kill -9 would.", label: "Kill the leader", run: (_, m) => [["kill", m.leader]], done: (s, m) => s.lost[m.id] },
    { text: "The others receive no heartbeats. The first one whose timer ends asks for votes and gets a majority.", done: (s, m) => leader(s) && leader(s).id !== m.id },
    { text: "Two of three are a majority, so writes work.", label: "Write a row", sql: insert("written without the old leader") },
    restart,
  ] },
  { title: "A split vote", steps: [
    { text: "If two nodes ask for votes at the same time, each votes for itself. Delay all messages, so that this happens, and kill the leader.", label: "Delay and kill", run: (s, m) => [...others(s, m.id).map((n) => ["slow", n, "250ms"]), ["kill", m.leader]], done: (s, m) => s.lost[m.id] },
    { text: "Watch the events: several nodes ask for votes before they hear of each other.", done: (s, m, events) => leader(s) || new Set(events.filter((e) => /asks whether|requests votes/.test(e.text)).map((e) => e.node)).size > 1 },
    {
      text: (s) => leader(s)
        ? "One of them has won, because each tries again after another random time. Remove the delays."
        : "Each candidate now waits for a random time and tries again. Remove the delays, and one of them wins.",
      label: "Remove the delays", run: () => [["heal"]], required: true, done: (s) => leader(s),
    },
    restart,
  ] },
  { title: "A partition heals", steps: [
    { text: "Write a row to all nodes.", label: "Write a row", sql: insert("written before the partition") },
    { text: "Disconnect the leader from the others. It still runs.", label: "Cut the network", run: (s, m) => [["partition", m.leader, others(s, m.id).join(",")]], done: (s, m) => Object.values(s.nodes).some((r) => r.role === "leader" && r.id !== m.id && r.term > m.term) },
    { text: "The majority has elected a leader of a newer term. The old one reaches no majority, so it steps down and commits nothing.", done: (s, m) => s.nodes[m.id]?.role !== "leader" },
    { text: "Write to the majority.", label: "Write a row", sql: insert("written during the partition") },
    {
      text: "Now send a write to the old leader. It looks for a majority for some seconds, and then refuses.",
      label: "Write to the minority", show: (m) => refusedWrite(m.leader),
    },
    {
      text: "It still answers at the level local, from its own copy. That lacks the newest row.",
      label: "Read from the minority", show: (m) => localRead(m.leader),
    },
    { text: "Connect them again. The old leader follows the newer term and receives what it has missed.", label: "Heal the partition", run: () => [["heal"]], done: equal },
  ] },
  { title: "A new learner", voters: 1, steps: [
    { text: "Start a program whose address contains spread=true. Each node shows how many of its reads it answers.", label: "Start reading", reads: true, done: (s, m) => m.reading && up(s).some((x) => s.nodes[x.id].reads) },
    { text: "Add a node without a vote. It receives the log, but no write waits for it.", label: "Add a learner", reads: true, run: () => [["learner"]], done: (s, m) => s.members.length > m.members },
    { text: "The small disc is the learner. It has all entries as soon as its row in the log is full.", done: equal },
    { text: "Nobody has told the program about the learner. Its driver finds it and moves connections there, and the others answer fewer reads.", done: shared },
  ] },
  { title: "A node catches up", steps: [
    { text: "Stop a follower. The leader keeps the log for it.", label: "Kill a follower", run: (s, m) => [["kill", (m.victim = others(s, m.id)[0])]], done: (s, m) => m.victim && s.members.some((x) => x.name === m.victim && s.lost[x.id]) },
    { text: "Write while it is away.", label: "Write 20 times", sql: "create table if not exists lesson(text);\n" + Array.from({ length: 20 }, (_, i) => `insert into lesson values('write ${i + 1}');`).join("\n") },
    { text: "Restart it, and watch its row in the log.", label: "Restart the node", run: (_, m) => [["restart", m.victim]], done: equal },
  ] },
  { title: "All nodes restart", voters: 1, steps: [
    { text: "Write a row, which must survive.", label: "Write a row", sql: insert("written before the power failure") },
    { text: "Kill all nodes at once, like a power failure.", label: "Kill all nodes", run: (s) => others(s, 0).map((n) => ["kill", n]), done: (s) => !up(s).length },
    { text: "Nobody answers now. Start them again with their data directories.", label: "Restart all", run: (s) => all(s).map((n) => ["restart", n]), done: equal },
    { text: "Every acknowledged write was on the disks of a majority.", label: "Read the row", sql: "select * from lesson where text like '%power failure';" },
  ] },
];

let lesson = null; // {steps, at, shown, memory, since}; it has no memory during its preparation
let states, runSQL;

/** textOf returns the text of a step, which may depend on the state. */
const textOf = ({ text }) => (typeof text === "function" ? text(states.current) : text);

function begin(index) {
  lesson = { index, steps: [preparation(lessons[index].voters ?? 3)], at: 0, answer: "", shown: [] };
  render();
  advance();
}

/** enter replaces the preparation by the steps of the lesson. */
function enter() {
  const s = states.current;
  const head = leader(s);
  const memory = { id: head.id, leader: name(s, head.id), term: head.term, members: s.members.length };
  Object.assign(lesson, { steps: lessons[lesson.index].steps, since: s.t, answer: "", memory });
}

async function act(step) {
  const own = lesson; // another one may begin meanwhile
  own.busy = true;
  own.answer = "";
  render();
  try {
    if (step.sql) {
      if (session().transaction !== "none") throw new Error("End the transaction of the SQL editor first.");
      if (!(await runSQL(step.sql, true))) throw new Error("The statement failed: try again.");
      own.at++;
    } else if (step.show) {
      own.shown[own.at] = await step.show(own.memory);
      own.at++;
    } else {
      if (step.reads) own.answer = own.memory.reading = (await (await request("/console/demo/read", { body: {} })).json()).text;
      if (step.run) own.answer = await command(...step.run(states.current, own.memory));
      own.acted = step; // its condition becomes true soon
    }
  } catch (error) {
    own.answer = error.message;
  }
  own.busy = false;
  render();
  advance();
}

/** advance goes to the next step if the condition of the current one is true. */
export function advance() {
  if (byId("lessons").querySelector(".choices :disabled")) render(); // the first state has arrived
  const step = lesson?.steps[lesson.at];
  if (step) write(byId("lessons").querySelector(".now span"), textOf(step));
  if (!step?.done || lesson.busy || !step.done(states.current, lesson.memory, states.events.filter((e) => e.at > lesson.since))) return;
  if (step.required && lesson.acted !== step) return;
  if (lesson.memory) lesson.at++;
  else enter();
  render();
  advance();
}

function render() {
  const chosen = lessons.map((l, i) => html("button", {
    type: "button", disabled: !states.current, "data-focus": i, "aria-pressed": String(lesson?.index === i),
    onclick: () => begin(i),
  }, `${i + 1} ${l.title}`));
  const steps = lesson?.steps.slice(0, lesson.at + 1).map((step, i) => html("li", { class: i < lesson.at ? "done" : "now" }, html("span", {}, textOf(step)),
    i === lesson.at && step.label && lesson.acted !== step &&
      html("button", { type: "button", class: "primary", disabled: lesson.busy, onclick: () => act(step) }, step.label),
    lesson.shown[i]));
  const complete = lesson && lesson.at === lesson.steps.length;
  refill(byId("lessons"),
    html("div", { class: "head" }, html("h2", { id: "lessons-title" }, "Lessons"), html("p", { class: "quiet" }, "One minute each, on this cluster")),
    html("div", { class: "choices" }, chosen),
    lesson && html("ol", { class: "steps" }, steps),
    html("p", { class: complete ? "complete" : "answer", role: "status" }, complete ? "Lesson complete." : lesson?.answer ?? ""));
}

/** start shows the lessons. */
export function start(given, run) {
  states = given;
  runSQL = run;
  byId("lessons").hidden = false;
  render();
}
