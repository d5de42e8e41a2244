/** Long texts of an operation. They grow with the zone, so they are kept in the zone store and transferred in pages. */

/** The folder of an operation's plan, records and the state that one run passes to the next. */
export const operationFolder = (operation: string): string => `operations/${operation}/`;

/** The page length in characters, chosen so that an escaped page fits in one payload. */
const PAGE_LENGTH = 16_000;

/** One page of a text. */
export interface Page {
  readonly text: string;
  readonly pages: number;
}

export const pageOf = (text: string, page: number): Page => ({
  text: text.slice(page * PAGE_LENGTH, (page + 1) * PAGE_LENGTH),
  pages: Math.ceil(text.length / PAGE_LENGTH),
});

/** All pages of a text that may be too long for one payload. */
export const pagesOf = (text: string): string[] =>
  Array.from({ length: pageOf(text, 0).pages }, (_, page) => pageOf(text, page).text);

/** Returns the name under which a workflow run stores its state at continue-as-new. Runs are numbered from 1. */
export const runStateName = (run: number): string => `run-${run}`;

export interface PageName {
  readonly operation: string;
  /** The name of the stored text that the page belongs to, such as `run-1`. */
  readonly of: string;
  readonly page: number;
}

export const pageKey = ({ operation, of, page }: PageName): string =>
  `${operationFolder(operation)}${of}-${page}.txt`;
