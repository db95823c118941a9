// The controls of `rsqld demo`.

import { request, setToken, token } from "./api.js";
import { byId, html, set } from "./dom.js";
import { regain } from "./focus.js";
import { changeUser } from "./kept.js";

const flag = "rsqld-demo";

/** isDemo reports whether this page controls a demo. */
export const isDemo = () => sessionStorage.getItem(flag) !== null;

/** login exchanges the code in the address for a token. */
export async function login() {
  const code = location.hash.match(/^#login=(\w+)$/)?.[1];
  if (!code) return;
  history.replaceState(null, "", location.pathname);
  const answer = await (await request("/console/demo/login", { body: { code } })).json();
  if (token()) changeUser(answer.token);
  else setToken(answer.token);
  sessionStorage.setItem(flag, "1");
}

/** command executes .demo commands and returns the description of the reaction. */
export async function command(...commands) {
  return (await (await request("/console/demo/run", { body: { commands } })).json()).text;
}

export const up = (state) => state.members.filter((m) => !state.lost[m.id] && state.nodes[m.id]);
export const others = (state, id) => up(state).filter((m) => m.id !== id).map((m) => m.name);

let states, lessons;

/** actions returns the buttons for a node. @param {any} member @param {HTMLElement} told shows the reaction */
export function actions(member, told) {
  const name = member.name, rest = () => others(states.current, member.id);
  /** @type {[string, () => string[][]][]} */
  const list = member.lost ? [["Restart", () => [["restart", name]]]]
    : [["Kill", () => [["kill", name]]], ["Isolate", () => [["partition", name, rest().join(",")]]], ["Delay 200 ms", () => [["slow", name, "200ms"]]], ["Heal the network", () => [["heal"]]]];
  return list.map(([label, commands]) => html("button", {
    type: "button",
    onclick: async (event) => {
      set(event.target, { disabled: true });
      told.textContent = await command(...commands()).catch((error) => error.message);
      set(event.target, { disabled: false });
      regain(event.target.isConnected ? event.target : byId("details"));
    },
  }, label));
}

/** start shows the lessons. */
export async function start(given, run) {
  states = given;
  document.body.classList.add("demo");
  lessons = await import("./lessons.js");
  lessons.start(given, run);
}

/** advance follows a new state. */
export const advance = () => lessons?.advance();
