// @ts-check
// The input for one value of a row.

import { html } from "./dom.js";
import { affinity } from "./schema.js";
import { hexOf, parseBlob, parseNumber, show, text } from "./value.js";

/** @import { Column } from "./schema.js" */
/** @import { Value } from "./value.js" */

/** Field has a text and a kind, so that NULL, the empty text, the number 1 and the text 1 differ. */
export class Field {
  /** @type {Value | undefined} */
  #stored;
  #untouched = { kind: "", text: "" };
  #guessing = false; // the kind follows the text, until the user chooses one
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
      html("label", {}, html("span", {}, column.name, " ", html("span", { class: "quiet" }, column.generated ? "generated" : column.type.toLowerCase())), this.#input), this.#kind);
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
    this.#input.value = !stored || type === "null" || type === "large" ? "" : stored.type === "blob" ? hexOf(stored.base64) : show(stored);
    this.#untouched = { kind, text: this.#input.value };
    this.#guessing = !stored || type === "null";
    this.#explain();
  }

  /** rebase keeps what the user has entered, as a change of a newer value. @param {Value} stored */
  rebase(stored) {
    const kind = this.#kind.value, typed = this.#input.value, guessing = this.#guessing;
    this.reset(stored);
    [this.#kind.value, this.#input.value, this.#guessing] = [kind, typed, guessing];
    this.#explain();
  }

  /** value returns what the user has entered, or throws an error that says what is wrong with it. @returns {Value} */
  value() {
    const typed = this.#input.value, kind = this.#kind.value, stored = this.#stored;
    if (kind === "NULL") return { type: "null" };
    // A textarea turns CR LF into LF.
    if (kind === "text") return text(stored?.type === "text" && stored.value.includes("\r\n") ? typed.replaceAll("\n", "\r\n") : typed);
    const value = kind === "number" ? parseNumber(typed) : parseBlob(typed);
    if (value) return value;
    throw new Error(`${this.column.name}: enter ${kind === "number" ? "a number such as 12.5, or an integer of at most 64 bits" : "pairs of hexadecimal digits"}, or choose another kind.`);
  }

  #typed() {
    const preferred = affinity(this.column), typed = this.#input.value;
    if (!this.#guessing) return;
    this.#kind.value = !typed ? (this.#stored ? "NULL" : "default") : preferred !== "any" ? preferred : !/^0\d/.test(typed) && parseNumber(typed) ? "number" : "text";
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
  }
}
