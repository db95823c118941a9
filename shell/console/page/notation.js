// @ts-check
// How a textarea holds a stored text without changing its bytes. A textarea turns CR and CR LF into LF, and knows only Unicode.

import { text, textOfHex } from "./value.js";

/** @import { Value } from "./value.js" */
/**
 * @typedef {object} Notation
 * @property {string} shown the stored text in this notation
 * @property {(typed: string) => Value | null} parse returns null if the text is not valid in this notation
 * @property {string} note what the user must know about it
 */

/** character matches one character of UTF-8 in a string of bytes, or else captures one byte. */
const character = new RegExp([
  "[\\0-\\x7f]+", "[\\xc2-\\xdf][\\x80-\\xbf]", "(?:\\xe0[\\xa0-\\xbf]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf]|\\xed[\\x80-\\x9f])[\\x80-\\xbf]",
  "(?:\\xf0[\\x90-\\xbf]|[\\xf1-\\xf3][\\x80-\\xbf]|\\xf4[\\x80-\\x8f])[\\x80-\\xbf]{2}", "([^])",
].join("|"), "g");

/** @param {string} unicode */
const toBytes = (unicode) => Array.from(new TextEncoder().encode(unicode), (byte) => String.fromCharCode(byte)).join("");

/** @param {string} bytes */
const toHex = (bytes) => Array.from(bytes, (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");

/** @param {string} bytes */
function escape(bytes) {
  const valid = bytes.replaceAll("\\", "\\\\").replaceAll("\r", "\\r").replace(character, (found, stray) => (stray ? `\\x${toHex(stray).toUpperCase()}` : found));
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.from(valid, (byte) => byte.charCodeAt(0)));
}

/** @param {string} typed */
function unescape(typed) {
  const escapes = /\\(\\|r|x[\da-fA-F]{2})/g;
  if (typed.replace(escapes, "").includes("\\")) return null;
  return textOfHex(toHex(toBytes(typed).replace(escapes, (_, code) => (code === "\\" ? code : code === "r" ? "\r" : String.fromCharCode(parseInt(code.slice(1), 16))))));
}

/** notationOf returns the simplest notation that keeps all bytes of a value. @param {Value | undefined} stored @returns {Notation} */
export function notationOf(stored) {
  if (stored?.type !== "text") return { shown: "", parse: text, note: "" };
  const { value, base64 } = stored, isUnicode = !base64 || atob(base64) === toBytes(value);
  if (isUnicode && !value.includes("\r")) return { shown: value, parse: text, note: "" };
  if (isUnicode && !/\r(?!\n)|(?<!\r)\n/.test(value)) {
    return { shown: value.replaceAll("\r\n", "\n"), parse: (typed) => text(typed.replaceAll("\n", "\r\n")), note: "" };
  }
  return {
    shown: escape(base64 ? atob(base64) : toBytes(value)), parse: unescape,
    note: "In this text, \\r is a carriage return, \\xE4 a byte that is not UTF-8, and \\\\ a backslash.",
  };
}
