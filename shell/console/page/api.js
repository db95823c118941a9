// Requests to the node that serves the page.

const tokenKey = "rsqld-token", databaseKey = "rsqld-database";

/** token returns the user's token. It stays in this tab: a cookie would be sent to all ports of the machine. */
export const token = () => sessionStorage.getItem(tokenKey);

export function setToken(text) {
  sessionStorage.removeItem(databaseKey);
  if (text) sessionStorage.setItem(tokenKey, text);
  else sessionStorage.removeItem(tokenKey);
}

/** database returns the name of the database in which the page executes SQL. */
export const database = () => sessionStorage.getItem(databaseKey) ?? "default";

/** @param {string} name */
export const setDatabase = (name) => sessionStorage.setItem(databaseKey, name);

/** Refused is the error of a request that the node has answered with an error. */
export class Refused extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/**
 * request sends a request with the user's token, and body as JSON if there is one.
 * @param {string} path @param {{body?: unknown, headers?: Record<string, string>, signal?: AbortSignal}} [options]
 */
export async function request(path, { body, headers, signal } = {}) {
  const response = await fetch(path, {
    method: body === undefined ? "GET" : "POST", signal, cache: "no-store",
    headers: { ...(token() && { Authorization: `Bearer ${token()}` }), ...(body !== undefined && { "Content-Type": "application/json" }), ...headers },
    body: body === undefined ? undefined : JSON.stringify(body),
  });
  if (!response.ok) {
    const text = await response.text();
    let message = text;
    try {
      const answer = JSON.parse(text);
      message = answer.message ?? text;
      if (answer.code === "NAMESPACE_NOT_FOUND") dispatchEvent(new Event("nodatabase"));
    } catch {} // a proxy has answered
    throw new Refused(response.status, message || response.statusText);
  }
  return response;
}

/** parts yields the parts of a response that a separator ends, as they arrive. */
export async function* parts(response, separator) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const found = (rest + value).split(separator);
      rest = found.pop();
      yield* found;
    }
  } finally {
    reader.cancel().catch(() => {}); // the response may already have failed
  }
}

/** watch calls receive with each message about the state of the cluster. It ends with an error. */
export async function watch(path, receive) {
  const response = await request(path);
  for await (const message of parts(response, "\n\n")) receive(JSON.parse(message.slice("data: ".length)));
  throw new Error("the node has ended the connection");
}
