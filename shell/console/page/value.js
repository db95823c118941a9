// @ts-check
// Values of SQLite as the protocol sends them, and their texts. An integer stays a string, because it has 64 bits.

/**
 * A text has the field base64 if its bytes are not valid UTF-8. A value of type large was left on the node.
 * @typedef {{type: "null"} | {type: "integer", value: string} | {type: "float", value: number} | {type: "text", value: string, base64?: string}
 *   | {type: "blob", base64: string} | {type: "large", bytes: number}} Value
 */

const shownBytes = 24;

/** @param {Value} value */
export const isNumber = (value) => value.type === "integer" || value.type === "float";

/** hexOf returns bytes as hexadecimal digits. @param {string} base64 */
export const hexOf = (base64) => Array.from(atob(base64), (c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join("");

/** @param {string} hex */
const bytesOf = (hex) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));

/** @param {string} hex */
const base64Of = (hex) => btoa(Array.from(bytesOf(hex), (byte) => String.fromCharCode(byte)).join(""));

/** realText returns the shortest text that is read as the same number, and not as an integer. @param {number} number */
export function realText(number) {
  if (!Number.isFinite(number)) return number < 0 ? "-9.0e+999" : "9.0e+999";
  return (Math.abs(number) >= 1e15 ? number.toExponential() : String(number)).replace(/^(-?\d+)(e|$)/, "$1.0$2");
}

/** vectorText returns the first elements of a vector, or null if the bytes are none. @param {string} base64 */
function vectorText(base64) {
  const bytes = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)), view = new DataView(bytes.buffer);
  const all = Array.from({ length: bytes.length >> 2 }, (_, i) => view.getFloat32(4 * i, true));
  if (!all.length || bytes.length % 4 || !all.every(Number.isFinite)) return null;
  const shown = all.slice(0, shownBytes / 4).map((x) => [6, 7, 8, 9].map((digits) => Number(x.toPrecision(digits))).find((y) => Math.fround(y) === x));
  return `[${shown}${all.length > shown.length ? `,…] (${all.length} dimensions)` : "]"}`;
}

/** show returns a value as text. It shortens a blob. @param {Value} value @param {string?} [declared] the type of its column @returns {string} */
export function show(value, declared) {
  switch (value.type) {
    case "null": return "NULL";
    case "float": return realText(value.value);
    case "large": return `(${value.bytes} bytes)`;
    case "blob": {
      const vector = /^(F32_BLOB|FLOAT32)\s*(\(|$)/i.test(declared ?? "") && vectorText(value.base64);
      if (vector) return vector;
      const bytes = Math.floor((value.base64.replace(/=+$/, "").length * 3) / 4);
      return `x'${hexOf(value.base64.slice(0, (shownBytes / 3) * 4))}${bytes > shownBytes ? `…' (${bytes} bytes)` : "'"}`;
    }
    default: return value.value;
  }
}

/** literal returns a value as SQL would write it, shortened for the eye. It is never executed. @param {Value} value */
export function literal(value) {
  if (value.type !== "text") return show(value);
  if (value.base64) return `CAST(${show({ type: "blob", base64: value.base64 })} AS TEXT)`;
  return `'${value.value.slice(0, 200).replaceAll("'", "''")}${value.value.length > 200 ? "…" : ""}'`;
}

/** @param {string} value @returns {Value} */
export const text = (value) => ({ type: "text", value });

/** textOfHex returns the text that has some bytes. @param {string} hex @returns {Value} */
export function textOfHex(hex) {
  const value = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytesOf(hex));
  return value.includes("\ufffd") ? { type: "text", value, base64: base64Of(hex) } : text(value);
}

/** parseNumber returns null unless a text is a real number or an integer of 64 bits. @param {string} typed @returns {Value | null} */
export function parseNumber(typed) {
  typed = typed.trim();
  if (/^[+-]?\d+$/.test(typed)) return BigInt.asIntN(64, BigInt(typed)) === BigInt(typed) ? { type: "integer", value: String(BigInt(typed)) } : null;
  return /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(typed) ? { type: "float", value: Number(typed) } : null;
}

/** parseBlob returns null unless a text consists of pairs of hexadecimal digits. @param {string} typed @returns {Value | null} */
export function parseBlob(typed) {
  const hex = typed.replace(/\s/g, "");
  return hex.length % 2 || /[^0-9a-f]/i.test(hex) ? null : { type: "blob", base64: base64Of(hex) };
}

/** compare orders values as SQLite does: NULL, numbers, texts, blobs. @param {Value} a @param {Value} b */
export function compare(a, b) {
  const rank = (/** @type {Value} */ v) => (v.type === "null" ? 0 : isNumber(v) ? 1 : v.type === "text" ? 2 : 3);
  const key = (/** @type {Value} */ v) => (v.type === "integer" ? BigInt(v.value) : v.type === "float" ? v.value : v.type === "blob" ? atob(v.base64) : show(v));
  if (rank(a) !== rank(b)) return rank(a) - rank(b);
  const x = key(a), y = key(b);
  return x < y ? -1 : x > y ? 1 : 0;
}
