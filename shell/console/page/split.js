// A scanner that finds the ends of SQL statements. The node parses them.

const token = /\s+|--[^\n]*|\/\*[^]*?(?:\*\/|$)|'(?:[^']|'')*'?|"(?:[^"]|"")*"?|`(?:[^`]|``)*`?|\[[^\]]*\]?|[\w$\u0080-\uffff]+|[^]/y;
const trigger = /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP |TEMPORARY )?TRIGGER /;

/** tokens returns the parts of a text, including spaces and comments. @param {string} text @returns {string[]} */
export const tokens = (text) => text.match(new RegExp(token, "g")) ?? [];

/** isQuery reports whether a statement only reads, and can be a subquery. */
export const isQuery = (sql) => /^(select|values)\b/i.test(sql) || (/^with\b/i.test(sql) && !tokens(sql).some((word) => /^(into|update|delete)$/i.test(word)));

/** split returns the statements of a text with their positions. A trigger ends with "; END;". */
export function split(text) {
  const statements = [];
  let start = 0, words = [];
  const end = (at) => {
    if (words.length) statements.push({ sql: text.slice(start, at), start });
    words = [];
  };
  token.lastIndex = 0;
  for (let found; token.lastIndex < text.length && (found = token.exec(text)); ) {
    const part = found[0];
    if (/^(\s|--|\/\*)/.test(part)) {
      if (!words.length) start = token.lastIndex;
      continue;
    }
    if (part === ";") {
      const inside = trigger.test(`${words.slice(0, 6).join(" ").toUpperCase()} `) &&
        !(words.at(-1)?.toUpperCase() === "END" && words.at(-2) === ";");
      if (!inside) {
        end(found.index);
        start = token.lastIndex;
        continue;
      }
    }
    words.push(part);
  }
  end(text.length);
  return statements;
}
