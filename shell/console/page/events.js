// The events of the cluster, and the slider that shows its past.

import { byId, html, set, write } from "./dom.js";

const clock = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });
const slow = 0.2; // the speed of a replay
const lead = 700; // milliseconds of the replay before the event

let shown = null; // the time of the picture, or null for now
let playing = 0; // an interval
let newest; // the last drawn events
let redraw;

/** time returns the time that the picture shows, or null for now. */
export const time = () => shown;

/** present returns the time of the newest state, or 0 before the first one. */
const present = (states) => states.current?.t ?? 0;

function show(at, states) {
  const now = present(states);
  shown = at === null || !states.current || at >= now ? null : Math.max(at, states.all[0]?.t ?? 0);
  const seconds = shown === null ? 0 : (shown - now) / 1000;
  byId("time").value = seconds;
  write(byId("moment"), shown === null ? "" : `${seconds.toFixed(1)} s`);
  byId("live").disabled = shown === null;
  set(document.body, { "data-past": shown !== null });
  if (shown === null) stop();
  redraw();
}

function stop() {
  clearInterval(playing);
  playing = 0;
  write(byId("play"), "▶");
}

function play(states) {
  stop();
  write(byId("play"), "❚❚");
  playing = setInterval(() => show(shown + 50 * slow, states), 50);
}

/** draw lists the events, newest first. */
export function draw(states) {
  if (states.events === newest) return;
  newest = states.events;
  byId("sentences").replaceChildren(...newest.toReversed().map((e) =>
    html("li", { class: e.kind }, html("button", { type: "button", title: "Replay", onclick: () => replay(e.at, states) }, clock.format(e.at)), html("span", {}, e.text))));
}

/** replay shows the picture from shortly before a time on. */
function replay(at, states) {
  show(at - lead, states);
  if (shown !== null) play(states);
}

/** start connects the slider with the page. */
export function start(states, draw) {
  redraw = draw;
  byId("time").addEventListener("input", (event) => {
    stop();
    show(Number(event.target.value) === 0 ? null : present(states) + Number(event.target.value) * 1000, states);
  });
  byId("live").addEventListener("click", () => show(null, states));
  byId("play").addEventListener("click", () => (playing ? stop() : replay(shown ?? present(states) - 10000 + lead, states)));
}
