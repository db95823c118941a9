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

/**
 * watch calls receive with each message about the state of the cluster. It ends with an error, also if no byte arrives
 * for some seconds: a frozen node leaves its connections open.
 * @param {string} path @param {number} seconds 0 means no limit @param {(message: any) => void} receive
 */
export async function watch(path, seconds, receive) {
  const silent = new AbortController();
  let timer = 0;
  const heard = () => {
    clearTimeout(timer);
    if (seconds) timer = setTimeout(() => silent.abort(new Error(`it was silent for ${seconds} s`)), seconds * 1000);
  };
  try {
    heard();
    const response = await request(path, { signal: silent.signal });
    for await (const message of parts(response, "\n\n", heard)) receive(JSON.parse(message.slice("data: ".length)));
  } catch (error) {
    throw silent.signal.reason ?? error;
  } finally {
    clearTimeout(timer);
  }
  throw new Error("the node has ended the connection");
}
