// @ts-check
// The form that shows, adds, changes and deletes a row. It shows each statement before it executes it.

import { fill, html, write } from "./dom.js";
import { Field } from "./field.js";
import { regain } from "./focus.js";
import * as queries from "./queries.js";
import { failure } from "./results.js";
import { query } from "./statement.js";
import { obstacle } from "./tab.js";
import { literal } from "./value.js";
import { colored } from "./words.js";

/** @import { Table } from "./schema.js" */
/** @import { Statement } from "./statement.js" */
/** @import { Value } from "./value.js" */

/** listing shows a statement and its arguments. @param {Statement} statement */
const listing = ({ sql, args = [] }) =>
  html("pre", { tabindex: 0 }, colored(sql), args.map((value, i) => html("span", { class: "comment" }, `\n-- ?${i + 1} = ${literal(value)}`)));

/**
 * openRow shows the row with a key, or a new one, until the user closes the form. It returns a message if the table has changed or
 * may have.
 * @param {Table} table @param {Value[] | null} key @param {boolean} mayWrite @returns {Promise<HTMLElement | undefined>}
 */
export async function openRow(table, key, mayWrite) {
  if (document.getElementById("row")) return undefined;
  const form = new Form(table, key, mayWrite);
  document.body.append(form.dialog);
  form.dialog.showModal();
  form.start();
  const open = new AbortController(), { signal } = open;
  // A browser lets a page refuse only the first cancel event, so the key must not cause one.
  addEventListener("keydown", (event) => event.key === "Escape" && form.guard(event), { signal });
  addEventListener("beforeunload", (event) => form.edited && event.preventDefault(), { signal });
  await new Promise((closed) => form.dialog.addEventListener("close", closed));
  open.abort();
  form.dialog.remove();
  return form.outcome;
}

class Form {
  /** @type {HTMLElement | undefined} */
  outcome;
  #table;
  #key;
  #mayWrite;
  /** @type {Value[]} the row as it was read */
  #seen = [];
  /** @type {Field[]} */
  #fields = [];
  #deleting = false;
  #usable = false; // the row exists, and no statement is running

  #list = html("div", { class: "fields", oninput: () => this.#preview(false) });
  #statement = html("div", { id: "statement" });
  #details = html("details");
  #question = html("p", { id: "question", role: "alert" });
  #notice = html("div", { class: "notice" });
  #save = html("button", { id: "save", type: "submit", class: "primary", disabled: true }, "Save");
  #delete = html("button", { id: "delete", type: "button", disabled: true, onclick: () => this.#preview(!this.#deleting) }, "Delete …");
  #close = html("button", { id: "close", type: "button", onclick: () => this.dialog.close() }, "Close");

  /** @param {Table} table @param {Value[] | null} key @param {boolean} mayWrite */
  constructor(table, key, mayWrite) {
    this.#table = table;
    this.#key = key;
    const why = mayWrite && obstacle();
    if (why) fill(this.#notice, html("p", { id: "obstacle", class: "failed", role: "alert" }, why));
    mayWrite &&= !why;
    this.#mayWrite = mayWrite;
    const submit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (!this.#save.disabled) this.#execute();
    };
    const onkeydown = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== "Enter" || event.isComposing) return;
      if (event.ctrlKey || event.metaKey) return submit(event);
      const { target } = event;
      if (event.shiftKey || !(target instanceof HTMLTextAreaElement) || target.value.includes("\n")) return;
      event.preventDefault();
      if (!this.#deleting && this.edited) submit(event); // the key that has opened the form may be pressed twice
    };
    this.dialog = html("dialog", { id: "row", "aria-labelledby": "row-title", oncancel: (/** @type {Event} */ event) => this.guard(event) },
      html("form", { onsubmit: submit, onkeydown },
        html("h2", { id: "row-title" }, `${key ? "Row of" : "New row in"} ${table.name}`), this.#list, this.#statement, this.#notice, this.#question,
        html("div", { class: "tools" }, mayWrite && this.#save, this.#close, mayWrite && key && this.#delete)));
  }

  get edited() {
    return this.#fields.some((field) => field.changed);
  }

  /** guard keeps an event from closing a form that has changes or executes a statement. @param {Event} event */
  guard(event) {
    if (!this.edited && !this.#close.disabled) return;
    event.preventDefault();
    if (this.#close.disabled) return;
    write(this.#question, "Discard your changes?");
    this.#close.focus();
  }

  async start() {
    try {
      if (this.#key && !(await this.#read(this.#key))) return;
    } catch (error) {
      return fill(this.#notice, failure(/** @type {Error} */ (error)));
    }
    this.#fields = this.#table.columns.map((column, i) => new Field(column, this.#seen[i], this.#mayWrite));
    fill(this.#list, this.#fields.map((field) => field.element));
    this.#list.querySelector("textarea")?.focus();
    this.#usable = this.#mayWrite;
    this.#preview(false);
  }

  /** #read reads the row, and reports whether it still exists. @param {Value[]} key */
  async #read(key) {
    const [row] = (await query(queries.row(this.#table, key), { database: this.#table.database })).rows;
    if (row) this.#seen = row.map(queries.decode);
    else this.#overtaken({ message: "This row does not exist any more: it was deleted, or its key was changed." });
    return Boolean(row);
  }

  /** @param {import("./session.js").Failure} error */
  #overtaken(error) {
    fill(this.#notice, failure(error));
    this.outcome = html("p", { class: "quiet" }, "The rows were read again.");
  }

  /** #build returns the statement for the form, or null if there is nothing to do. */
  #build() {
    if (this.#key && this.#deleting) return queries.remove(this.#table, this.#key, this.#seen);
    const values = new Map(this.#fields.filter((field) => field.changed).map((field) => [field.column, field.value()]));
    if (!this.#key) return queries.insert(this.#table, values);
    return values.size ? queries.update(this.#table, this.#key, this.#seen, values) : null;
  }

  /** #summary describes the statement of the form in one sentence. */
  #summary() {
    const values = this.#fields.filter((field) => field.changed)
      .map((field) => `${field.column.name} = ${literal(field.value())}`).join(", ").replace(/\r\n|[\r\n]/g, "↵");
    return this.#deleting ? "Statement: delete this row" : this.#key ? `Statement: set ${values}` : `Statement: add a row with ${values || "the defaults"}`;
  }

  /** @param {boolean} deleting */
  #preview(deleting) {
    this.#deleting = deleting;
    write(this.#save, deleting ? "Delete this row" : this.#key ? "Save" : "Add");
    write(this.#delete, deleting ? "Keep the row" : "Delete …");
    write(this.#close, this.edited ? "Discard" : "Close");
    write(this.#question, "");
    this.#save.className = deleting ? "primary danger" : "primary";
    this.#delete.disabled = !this.#usable;
    this.#save.disabled = true;
    try {
      const statement = this.#build();
      if (statement) fill(this.#details, html("summary", {}, this.#summary()), listing(statement));
      fill(this.#statement, statement && this.#details);
      this.#save.disabled = !statement || !this.#usable;
    } catch (error) {
      fill(this.#statement, html("p", { class: "failed", role: "status" }, /** @type {Error} */ (error).message));
    }
  }

  async #execute() {
    const statement = /** @type {Statement} */ (this.#build());
    this.#usable = false;
    this.#close.disabled = this.#list.inert = true;
    this.#preview(this.#deleting);
    try {
      if (obstacle()) throw new Error(obstacle()); // a script of the editor may have begun a transaction meanwhile
      const { changed } = await query(statement, { database: this.#table.database, readOnly: false });
      if (changed) {
        this.outcome = html("details", {}, html("summary", { class: "done" }, `The row was ${this.#deleting ? "deleted" : this.#key ? "changed" : "added"}.`), listing(statement));
        return this.dialog.close();
      }
      this.#usable = await this.#reconcile();
    } catch (error) {
      this.#overtaken(/** @type {Error} */ (error));
      this.#usable = true;
    }
    this.#close.disabled = this.#list.inert = false;
    this.#preview(this.#deleting);
    regain(this.#save.disabled ? this.#close : this.#save);
  }

  /** #reconcile explains why no row has changed, and takes over what others have written. It reports whether the user can try again. */
  async #reconcile() {
    const before = this.#seen;
    if (this.#key && !(await this.#read(this.#key))) return false;
    const differing = this.#fields.filter((_, i) => JSON.stringify(before[i]) !== JSON.stringify(this.#seen[i]));
    const news = differing.map((field) => {
      const value = this.#seen[this.#fields.indexOf(field)];
      if (field.changed) field.rebase(value);
      else field.reset(value);
      return `${field.column.name} is now ${literal(value)}`;
    });
    this.#overtaken({ message: news.length ? `Nothing was written, because the row has changed meanwhile: ${news.join(", ")}. The form keeps your changes. Check them and try again.`
      : "Nothing was written: a trigger or a conflict clause of the table ignores this statement." });
    return true;
  }
}
