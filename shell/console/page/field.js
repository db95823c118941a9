// @ts-check
// The input for one value of a row.

import { html, write } from "./dom.js";
import { notationOf } from "./notation.js";
import { affinity, convertsNumbers } from "./schema.js";
import { hexOf, parseBlob, parseNumber, show } from "./value.js";

/** @import { Column } from "./schema.js" */
/** @import { Value } from "./value.js" */

/** isPlainNumber reports whether a text is read as a number that is written in the same way. @param {string} typed */
function isPlainNumber(typed) {
  const number = parseNumber(typed);
  return number !== null && show(number) === typed;
}

/** Field has a text and a kind, so that NULL, the empty text, the number 1 and the text 1 differ. */
export class Field {
  /** @type {Value | undefined} */
  #stored;
  #untouched = { kind: "", text: "" };
  #guessing = false; // the kind follows the text, until the user chooses one
  #notation = notationOf(undefined);
  #note = html("p", { class: "note quiet", role: "status" });
  #input;
  #kind;
  #locked;

  /** @param {Column} column @param {Value | undefined} stored is undefined in a new row @param {boolean} mayWrite */
  constructor(column, stored, mayWrite) {
    this.column = column;
    this.#locked = !mayWrite || column.generated;
    this.#input = html("textarea", { rows: 1, spellcheck: "false", autocapitalize: "off", oninput: () => this.#typed() });
    this.#kind = html("select", { "aria-label": `Kind of ${column.name}`, disabled: this.#locked, oninput: () => this.#chosen() },
      [...(stored ? [] : ["default"]), "NULL", "text", "number", "blob"].map((kind) => html("option", {}, kind)));
    this.element = html("div", { class: "field" },
      html("label", {}, html("span", {}, column.name, " ", html("span", { class: "quiet" }, column.generated ? "generated" : column.type.toLowerCase())), this.#input), this.#kind, this.#note);
    this.reset(stored);
  }

  get changed() {
    return this.#kind.value !== this.#untouched.kind || this.#input.value !== this.#untouched.text;
  }

  /** reset shows a value of the database. @param {Value | undefined} stored */
  reset(stored) {
    this.#stored = stored;
    const type = stored?.type, kind = !type ? "default" : type === "null" ? "NULL" : type === "blob" || type === "text" ? type : type === "large" ? "" : "number";
    this.#kind.value = kind;
    this.#notation = notationOf(stored);
    this.#input.value = stored?.type === "blob" ? hexOf(stored.base64) : stored && kind === "number" ? show(stored) : this.#notation.shown;
    this.#untouched = { kind, text: this.#input.value };
    this.#guessing = !stored || type === "null";
    this.#explain();
  }

  /** rebase keeps what the user has entered, as a change of a newer value. @param {Value} stored */
  rebase(stored) {
    const kind = this.#kind.value, typed = this.#input.value, guessing = this.#guessing, notation = this.#notation;
    this.reset(stored);
    [this.#kind.value, this.#input.value, this.#guessing, this.#notation] = [kind, typed, guessing, notation];
    this.#explain();
  }

  /** value returns what the user has entered, or throws an error that says what is wrong with it. @returns {Value} */
  value() {
    const typed = this.#input.value, kind = this.#kind.value;
    if (kind === "NULL") return { type: "null" };
    const value = kind === "text" ? this.#notation.parse(typed) : kind === "number" ? parseNumber(typed) : parseBlob(typed);
    if (value) return value;
    if (kind === "text") throw new Error(`${this.column.name}: enter a backslash as \\\\.`);
    throw new Error(`${this.column.name}: enter ${kind === "number" ? "a number such as 12.5, or an integer of at most 64 bits" : "pairs of hexadecimal digits"}, or choose another kind.`);
  }

  #typed() {
    const preferred = affinity(this.column), typed = this.#input.value;
    if (this.#guessing) this.#kind.value = !typed ? (this.#stored ? "NULL" : "default") : preferred !== "any" ? preferred : isPlainNumber(typed) ? "number" : "text";
    this.#explain();
  }

  #chosen() {
    this.#guessing = this.#kind.value === "NULL" || this.#kind.value === "default";
    if (this.#guessing) this.#input.value = "";
    this.#explain();
  }

  #explain() {
    const kind = this.#kind.value, stored = this.#stored;
    this.#input.readOnly = this.#locked || !kind;
    this.#input.placeholder = !kind && stored ? `too large to show ${show(stored)}` : kind === "default" ? this.column.initial : kind === "NULL" ? "NULL" : "";
    write(this.#note, this.#conversion() || (kind === "text" ? this.#notation.note : ""));
  }

  /** #conversion warns of a code that becomes a number, and thereby loses a sign, zeros or digits. */
  #conversion() {
    const kind = this.#kind.value, typed = this.#input.value.trim();
    const loses = kind === "number" ? /^(\+|-?0\d)/.test(typed) : kind === "text" && convertsNumbers(this.column) && !isPlainNumber(typed);
    const number = parseNumber(typed) ?? (kind === "text" && /^[+-]?\d+$/.test(typed) ? parseNumber(`${typed}.0`) : null);
    return this.changed && loses && number ? `This is stored as the number ${show(number)}.` : "";
  }
}
