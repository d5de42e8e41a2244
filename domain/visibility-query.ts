/** A string literal in a Temporal visibility query. Temporal's parser reads a backslash as an escape, as MySQL does. */
export const queryLiteral = (text: string): string => `'${text.replace(/[\\']/g, '\\$&')}'`;
