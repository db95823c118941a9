// @ts-check
// Requests to the node that serves the page.

import { parts, send } from "./http.js";

const tokenKey = "rsqld-token";

/** token returns the user's token. It stays in this tab: a cookie would be sent to all ports of the machine. */
export const token = () => sessionStorage.getItem(tokenKey);

/** @param {string | null} text */
export function setToken(text) {
  if (text) sessionStorage.setItem(tokenKey, text);
  else sessionStorage.removeItem(tokenKey);
}

/** addressed returns the database that the address of the page names. Links within the page keep it. */
export const addressed = () => new URLSearchParams(location.search).get("database") || "default";

let selected = addressed();

/** database returns the name of the database in which the page executes SQL. */
export const database = () => selected;

/** setDatabase selects a database, and writes it into the address. @param {string} name */
export function setDatabase(name) {
  selected = name;
  history.replaceState(null, "", location.pathname + (name === "default" ? "" : `?${new URLSearchParams({ database: name })}`) + location.hash);
}

/** request sends a request with the user's token. @param {string} path @param {import("./http.js").Sending} [options] */
export const request = (path, options) => send(path, token(), options);

/** watch calls receive with each message about the state of the cluster. It ends with an error. @param {string} path @param {(message: any) => void} receive */
export async function watch(path, receive) {
  const response = await request(path);
  for await (const message of parts(response, "\n\n")) receive(JSON.parse(message.slice("data: ".length)));
  throw new Error("the node has ended the connection");
}
