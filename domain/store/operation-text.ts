/** Texts that an operation keeps in the zone store because they grow with the zone, which no payload does. */

/** Folder of what is kept of an operation: its plan, its records, what one of its runs leaves to the next. */
export const operationFolder = (operation: string): string => `operations/${operation}/`;

/** As much of a text as one payload carries, escaped. */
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

/** Name of the text that a run leaves to the next one; the first run is 1. */
export const runText = (run: number): string => `run-${run}`;

export interface PageName {
  readonly operation: string;
  /** Which of its texts. */
  readonly of: string;
  readonly page: number;
}

export const pageKey = ({ operation, of, page }: PageName): string =>
  `${operationFolder(operation)}${of}-${page}.txt`;
