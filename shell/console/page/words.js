// @ts-check
// The words of SQL, and their colors.

import { html } from "./dom.js";
import { tokens } from "./split.js";

/** keywords are those of the shell. */
export const keywords = `ABORT ADD AFTER ALL ALTER ALWAYS ANALYZE AND AS ASC AUTOINCREMENT BEFORE BEGIN BETWEEN BY CASCADE CASE CAST CHECK
  COLLATE COLUMN COMMIT CONCURRENT CONFLICT CONSTRAINT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP
  DEFAULT DEFERRABLE DEFERRED DELETE DESC DISTINCT DO DROP EACH ELSE END ESCAPE EXCEPT EXCLUDE EXISTS EXPLAIN FAIL FILTER FIRST
  FOLLOWING FOR FOREIGN FROM FULL GENERATED GLOB GROUP HAVING IF IGNORE IMMEDIATE IN INDEX INDEXED INITIALLY INNER
  INSERT INSTEAD INTERSECT INTO IS ISNULL JOIN KEY LAST LEFT LIKE LIMIT MATCH MATERIALIZED NATURAL NOT NOTHING NOTNULL
  NULL NULLS OF OFFSET ON OR ORDER OTHERS OUTER OVER PARTITION PLAN PRAGMA PRECEDING PRIMARY QUERY RAISE RANGE
  RECURSIVE REFERENCES REGEXP REINDEX RELEASE RENAME REPLACE RESTRICT RETURNING RIGHT ROLLBACK ROW ROWID ROWS SAVEPOINT
  SELECT SET STRICT TABLE THEN TIES TO TRANSACTION TRIGGER UNBOUNDED UNION UNIQUE UPDATE USING VALUES VIEW VIRTUAL
  WHEN WHERE WINDOW WITH WITHOUT`.split(/\s+/);
const known = new Set(keywords);

/** maxColored is the length of the longest text that has colors. A longer one would delay each key. */
const maxColored = 20_000;

/** colored returns SQL as texts and elements. @param {string} sql */
export function colored(sql) {
  if (sql.length > maxColored) return [sql];
  return tokens(sql).map((token) => {
    const kind = known.has(token.toUpperCase()) ? "keyword" : /^['\d]/.test(token) ? "literal" : /^(--|\/\*)/.test(token) ? "comment" : "";
    return kind ? html("span", { class: kind }, token) : token;
  });
}
