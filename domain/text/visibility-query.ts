/** Puts users' text into Temporal visibility queries. */

/**
 * Characters that a visibility query cannot match. Temporal's SQL stores escape them for MySQL, so on SQLite and
 * PostgreSQL an equality test fails for any value that contains one, however the query escapes it.
 */
const UNMATCHABLE = /["\\\p{Cc}]/u;

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/**
 * A condition that holds where the attribute has this value. For a value such as `CORP\ada` it compares only the part
 * before the first special character, so callers must compare the results with the value themselves.
 */
export function visibilityEqualsCondition(attribute: string, value: string): string {
  const end = value.search(UNMATCHABLE);
  if (end < 0) return `${attribute} = ${literal(value)}`;
  return end === 0 ? `${attribute} IS NOT NULL` : `${attribute} STARTS_WITH ${literal(value.slice(0, end))}`;
}
