/** Puts users' text into Temporal visibility queries. */

/**
 * Temporal's parser reads a backslash as an escape. Its SQL stores then escape these characters again as MySQL needs
 * it, so on SQLite and PostgreSQL a value that has one never equals itself, however the query writes it.
 */
const UNMATCHABLE = /["\\\p{Cc}]/u;

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/**
 * A condition that holds where the attribute has this value. For a value such as `CORP\ada` it compares only the part
 * before the first special character, so callers must compare the results with the value themselves.
 */
export function queryMatch(attribute: string, value: string): string {
  const end = value.search(UNMATCHABLE);
  if (end < 0) return `${attribute} = ${literal(value)}`;
  return end === 0 ? `${attribute} IS NOT NULL` : `${attribute} STARTS_WITH ${literal(value.slice(0, end))}`;
}
