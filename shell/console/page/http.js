// @ts-check
// Requests to a node, and their answers. This module needs no browser.

/** Refused is the error of a request that was answered with an error. It has no code if a proxy has answered. */
export class Refused extends Error {
  /** @param {number} status @param {string} message @param {string} [code] */
  constructor(status, message, code) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/** @typedef {{body?: unknown, headers?: Record<string, string>, signal?: AbortSignal, keepalive?: boolean}} Sending */

/** relative makes a path of the node relative to the page, which a proxy may serve below a prefix. @param {string} url */
const relative = (url) => url.replace(/^\//, "./");

/** send sends a request with the token of a user, and body as JSON if there is one. @param {string} url @param {string | null} token @param {Sending} [options] */
export async function send(url, token, { body, headers, signal, keepalive } = {}) {
  const response = await fetch(relative(url), {
    method: body === undefined ? "GET" : "POST", signal, keepalive, cache: "no-store",
    headers: { ...(token && { Authorization: `Bearer ${token}` }), ...(body !== undefined && { "Content-Type": "application/json" }), ...headers },
    body: body === undefined ? undefined : JSON.stringify(body),
  });
  if (response.ok) return response;
  const text = await response.text();
  /** @type {{message?: string, code?: string}} */
  const answer = response.headers.get("Content-Type")?.startsWith("application/json") ? JSON.parse(text) : {};
  throw new Refused(response.status, answer.message ?? (text || response.statusText), answer.code);
}

/** parts yields the parts of a response that a separator ends, as they arrive. @param {Response} response @param {string} separator */
export async function* parts(response, separator, heard = () => {}) {
  const reader = /** @type {ReadableStream<BufferSource>} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      heard();
      const found = (rest + value).split(separator);
      rest = found.pop() ?? "";
      yield* found;
    }
  } finally {
    reader.cancel().catch(() => {}); // the response may already have failed
  }
}
