"use strict";
// Finds the statements of a text, and what they do to a session. The server checks their syntax.

/**
 * @typedef {object} Part A statement of a text.
 * @property {string} sql
 * @property {string} verb Its first word in lower case. END is "commit", ROLLBACK TO is "rollback to", and WITH has the
 *   verb of its main statement.
 * @property {string} [name] That of its savepoint or pragma.
 * @property {string} [argument] That of its pragma.
 * @property {boolean} [isSwitch] It has exactly the form PRAGMA name = on, or another word for on or off.
 */

const QUOTED = ["'[^']*'", '"[^"]*"', "`[^`]*`", "\\[[^\\]]*\\]"];
const COMMENTS = ["--[^\\n]*", "/\\*[^]*?(?:\\*/|$)"];
const QUOTED_OR_COMMENT = new RegExp([...QUOTED, ...COMMENTS].join("|"), "g");
const TOKEN = /[\w$\x80-\uffff]+|\S/g;
const TRIGGER = /^\s*create\s+(temp\s+|temporary\s+)?trigger\b/i;
const WRITE_AFTER_WITH = /\)\s*(insert|update|delete|replace)\b(?!\s*\()/i;
const SWITCHES = new Set(["on", "off", "true", "false", "yes", "no", "0", "1"]);

/**
 * bare blanks the comments, and makes a word of each string and quoted name, so that only syntax remains. All positions
 * stay the same.
 * @param {string} sql
 */
function bare(sql) {
  return sql.replace(QUOTED_OR_COMMENT, (token) => {
    const isComment = token[0] === "-" || token[0] === "/";
    const word = isComment ? "" : token.slice(1, -1).slice(0, 64).replace(/\W/g, "_");
    return ` ${word}`.padEnd(token.length);
  });
}

/** @param {string} sql @param {string} text Its bare form. @returns {Part} */
function classify(sql, text) {
  const verb = /\w+/.exec(text)?.[0].toLowerCase() ?? "";
  if (verb === "end") return { sql, verb: "commit" };
  if (verb === "with") return { sql, verb: WRITE_AFTER_WITH.exec(text)?.[1].toLowerCase() ?? "select" };
  if (!["rollback", "savepoint", "release", "pragma"].includes(verb)) return { sql, verb };

  const tokens = Array.from(text.toLowerCase().match(TOKEN) ?? []);
  if (verb === "rollback" && !tokens.includes("to")) return { sql, verb };
  if (verb !== "pragma") return { sql, verb: verb === "rollback" ? "rollback to" : verb, name: tokens.at(-1) };
  const hasSchema = tokens[2] === ".";
  const [name, sign, argument] = tokens.slice(hasSchema ? 3 : 1);
  return { sql, verb, name, argument, isSwitch: tokens.length === 4 && sign === "=" && SWITCHES.has(argument) };
}

/** split returns the statements that are not empty. @param {string} sql @param {string} text Its bare form. */
function split(sql, text) {
  const parts = [];
  let start = 0, end = -1, isTrigger = false;
  for (const piece of text.split(";")) {
    end += piece.length + 1;
    // The semicolons in the body of a trigger end no statement.
    isTrigger = isTrigger ? piece.trim().toLowerCase() !== "end" : TRIGGER.test(piece);
    if (isTrigger && end < text.length) continue;
    const statement = text.slice(start, end);
    if (statement.trim() !== "") parts.push(classify(sql.slice(start, end), statement));
    start = end + 1;
  }
  return parts;
}

/**
 * follow applies a statement that succeeds to the levels of a transaction. The first level is the transaction itself.
 * Each has the name of its savepoint, unless BEGIN has begun it.
 * @param {(string | undefined)[]} levels @param {Part} part @returns {boolean} The transaction is open afterwards.
 */
function follow(levels, { verb, name }) {
  const level = levels.lastIndexOf(name);
  if (verb === "begin" || verb === "savepoint") levels.push(name);
  else if (verb === "commit" || verb === "rollback") levels.length = 0;
  else if (verb === "release" && level >= 0) levels.length = level;
  else if (verb === "rollback to" && level >= 0) levels.length = level + 1;
  return levels.length > 0;
}

/** leavesOpen reports whether statements would begin a transaction and not end it. @param {Part[]} parts */
function leavesOpen(parts) {
  const levels = /** @type {(string | undefined)[]} */ ([]);
  for (const part of parts) follow(levels, part);
  return levels.length > 0;
}

exports.bare = bare;
exports.follow = follow;
exports.leavesOpen = leavesOpen;
exports.split = split;
