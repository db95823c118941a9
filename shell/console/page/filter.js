// @ts-check
// What the text below the name of a column means.

import { affinity } from "./schema.js";
import { literal, parseBlob, parseNumber, text } from "./value.js";

/** @import { Column } from "./schema.js" */
/** @import { Value } from "./value.js" */
/**
 * @typedef {object} Filter
 * @property {string} operator is "contains", or an operator of SQL
 * @property {Value} value
 * @property {string} typed is the value as a text, without its quotes
 */

/**
 * operands splits a text into an operator, which may be empty, and the rest. A text such as <b> or =1+1 can be a value,
 * so an operator needs a space after it. Only a number in a column of numbers leaves no doubt.
 * @param {Column} column @param {string} typed
 */
function operands(column, typed) {
  const [, operator, space, rest] = typed.match(/^(<=|>=|<>|!=|=|<|>)(\s*)(.+)$/s) ?? [];
  const compares = operator && (space || (affinity(column) === "number" && parseNumber(rest)));
  return compares ? [operator, rest] : ["", typed];
}

/** @param {Column} column @param {string} input @returns {Filter} */
export function parseFilter(column, input) {
  if (/^(not )?null$/i.test(input)) {
    return { operator: /^not/i.test(input) ? "IS NOT" : "IS", value: { type: "null" }, typed: "" };
  }
  const [operator, rest] = operands(column, input);
  const typed = rest.match(/^'(.*)'$/s)?.[1].replaceAll("''", "'") ?? rest;
  const hex = rest.match(/^x'(.*)'$/i)?.[1];
  const blob = hex !== undefined && parseBlob(hex);
  const value = blob || (affinity(column) !== "text" && parseNumber(rest)) || text(typed);
  if (operator) return { operator: operator === "!=" || operator === "<>" ? "IS NOT" : operator, value, typed };
  if (blob || (value.type !== "text" && affinity(column) === "number")) return { operator: "=", value, typed };
  return { operator: "contains", value: text(typed), typed };
}

/** describeFilters says which rows are shown. @param {Map<Column, string>} filters */
export function describeFilters(filters) {
  const phrases = [...filters].map(([column, input]) => {
    const { operator, value } = parseFilter(column, input);
    return `${column.name} ${operator.toLowerCase()} ${literal(value)}`;
  });
  return phrases.length ? `Rows where ${phrases.join(" and ")}` : "";
}
