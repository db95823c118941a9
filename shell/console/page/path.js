// The way of a write through the cluster, and the time of each step.

import { html, duration } from "./dom.js";

const words = {
  received: "received the request", appended: "appended the entry to its log", stored: "has it on disk", acknowledged: "has acknowledged it",
  committed: "committed it: a majority has it", applied: "has applied it", answered: "sent the answer",
};

/** view returns the steps of a write. took is the time in microseconds that the browser has measured. The first state may not have arrived. */
export function view(path, took, state, replay) {
  const name = (id) => state?.members.find((m) => m.id === id)?.name ?? `Node ${id}`;
  const answered = path.marks.find((m) => m.what === "answered")?.at ?? took;
  const travel = Math.max(0, took - answered) / 2; // the browser knows only the sum of both ways
  const steps = [{ at: 0, text: "The browser sent the request" }];
  for (const m of path.marks) steps.push({ at: travel + m.at, text: `${name(m.node)} ${words[m.what]}`, what: m.what });
  steps.push({ at: took, text: "The browser has the answer" });
  steps.sort((a, b) => a.at - b.at);
  const end = steps.at(-1).at;
  let before = 0;
  const rows = steps.map((s) => {
    const bar = html("i", { class: "span" });
    bar.style.marginLeft = `${(100 * before) / end}%`;
    bar.style.width = `${Math.max(0.5, (100 * (s.at - before)) / end)}%`;
    before = s.at;
    return html("tr", { "data-at": Math.round(s.at), class: s.what }, html("td", { class: "at" }, duration(s.at)), html("td", {}, s.text), html("td", { class: "scale", "aria-hidden": "true" }, bar));
  });
  return html("details", { class: "path", open: true },
    html("summary", {}, `Path of this write: entry ${path.index}, ${duration(took)}`),
    html("table", { "data-took": Math.round(took) }, html("tbody", {}, rows)),
    html("button", { type: "button", onclick: replay }, "Replay in the picture"));
}
