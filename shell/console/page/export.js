// @ts-check
// Files of rows: CSV for spreadsheets, and JSON for programs.

import { count, html, write } from "./dom.js";
import { regain } from "./focus.js";
import { hexOf, show } from "./value.js";

/** @import { Value } from "./value.js" */
/**
 * @typedef {(receive: (row: Value[], columns: string[]) => void, signal: AbortSignal) => Promise<string[]>} Source passes all rows to
 *   receive and returns the names of the columns, or throws an error.
 * @typedef {{type: string, head: (columns: string[]) => string, row: (row: Value[], keys: string[], first: boolean) => string, tail: string}} Format
 */

/** formula matches the texts that a spreadsheet computes, also after white space, as in the shell's mode excel. */
const formula = /^[\t\r]|^[\s\p{Z}\p{C}]*[=+\-@＝＋－＠]/u;
/** innerFormula matches the place before a formula at which a spreadsheet that does not split at commas begins a cell. */
const innerFormula = /[;\t\r\n](?=(?:["\p{Z}]|[^\P{C}\t\r\n])*[=+\-@＝＋－＠])/gu;
/** code matches the texts that a spreadsheet turns into a number with other digits. */
const code = /^ *(0\d+([.,]\d*)?|\d*[.,]\d*0|\d[\d.,]*[eE][+-]?\d+|[\d.,]{12,}) *$/;

/**
 * csvText keeps a spreadsheet from changing a text. An empty text has quotes, and NULL has none.
 * @param {string} text
 */
function csvText(text) {
  if (formula.test(text) || code.test(text)) text = `'${text}`;
  text = text.replace(innerFormula, "$&'");
  return /^$|^X'([\da-fA-F]{2})*'$|[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** csvValue also keeps an integer with more than the 15 digits of a spreadsheet. @param {Value} v */
function csvValue(v) {
  if (v.type === "null") return "";
  if (v.type === "text") return csvText(v.value);
  if (v.type === "blob") return `X'${hexOf(v.base64).toUpperCase()}'`;
  return v.type === "integer" && /\d{16}/.test(show(v)) ? `'${show(v)}` : show(v);
}

/** @param {Value} v */
const jsonValue = (v) => (v.type === "null" ? "null" : v.type === "text" ? JSON.stringify(v.value) : v.type === "blob" ? `"${hexOf(v.base64)}"` : show(v));

/** distinct numbers the repetitions of a name, because parsers of JSON keep one value for each key. @param {string[]} columns */
function distinct(columns) {
  const taken = new Set(columns);
  return columns.map((name, i) => {
    if (columns.indexOf(name) === i) return name;
    let n = 2;
    while (taken.has(`${name}_${n}`)) n++;
    taken.add(`${name}_${n}`);
    return `${name}_${n}`;
  });
}

/** @type {Record<string, Format>} */
const formats = {
  csv: { type: "text/csv", head: (columns) => `\ufeff${columns.map(csvText)}\r\n`, row: (row) => `${row.map(csvValue)}\r\n`, tail: "" },
  json: {
    type: "application/json", head: () => "[", tail: "]\n",
    row: (row, keys, first) => `${first ? "" : ",\n"}{${row.map((v, i) => `${JSON.stringify(keys[i])}:${jsonValue(v)}`)}}`,
  },
};

/** partLength is the number of characters that become one Blob, which the browser may keep on disk. */
const partLength = 1 << 20;

/** collect returns the file of all rows. @param {Format} format @param {Source} source @param {AbortSignal} signal @param {(rows: number) => void} progress */
async function collect(format, source, signal, progress) {
  /** @type {Blob[]} */
  const parts = [];
  /** @type {string[] | undefined} */
  let keys;
  let rest = "", rows = 0;
  const columns = await source((row, columns) => {
    const lossy = row.findIndex((v) => "lossy" in v);
    if (lossy >= 0) {
      throw new Error(`column ${columns[lossy]} of row ${rows + 1} has text that is not UTF-8: ` +
        "select it with CAST(… AS BLOB) in the SQL view");
    }
    rest += format.row(row, (keys ??= distinct(columns)), rows++ === 0);
    if (rest.length < partLength) return;
    parts.push(new Blob([rest]));
    rest = "";
    progress(rows);
  }, signal);
  return { file: new Blob([format.head(columns), ...parts, rest, format.tail], { type: format.type }), rows };
}

/** exporter returns the buttons that save the rows of a source. An export that fails saves nothing. @param {string} name @param {Source} source */
export function exporter(name, source) {
  let running = new AbortController();
  const status = html("span", { role: "status" }), stop = html("button", { type: "button", hidden: true, onclick: () => running.abort() }, "Stop");
  const buttons = Object.keys(formats).map((ending) => html("button", { type: "button", "data-format": ending, onclick: () => save(ending) }, html("span", {}, "Export "), ending.toUpperCase()));
  /** @param {boolean} busy @param {string} text @param {string} [kind] */
  function report(busy, text, kind = "") {
    stop.hidden = !busy;
    for (const button of buttons) button.disabled = busy;
    status.className = kind;
    write(status, text);
  }
  /** @param {string} ending */
  async function save(ending) {
    const focused = buttons.find((button) => button === document.activeElement);
    running = new AbortController();
    report(true, "Exporting …");
    if (focused) stop.focus();
    try {
      const { file, rows } = await collect(formats[ending], source, running.signal, (rows) => report(true, `${count(rows, "row")} …`));
      const url = URL.createObjectURL(file);
      html("a", { href: url, download: `${name}.${ending}` }).click();
      setTimeout(() => URL.revokeObjectURL(url), 60_000);
      report(false, `Exported ${count(rows, "row")}.`);
    } catch (error) {
      report(false, `Nothing was exported: ${running.signal.aborted ? "the export was stopped" : /** @type {Error} */ (error).message.replace(/\.$/, "")}.`, "failed");
    }
    if (focused) regain(focused);
  }
  return html("span", { class: "export" }, status, stop, buttons);
}
