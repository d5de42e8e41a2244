/** Long texts of an operation. They grow with the zone, so they are kept in the zone store and transferred in pages. */

export const OPERATIONS_FOLDER = 'operations/';

/** The folder of an operation's plan, records and the state that one run passes to the next. */
export const operationFolder = (operation: string): string => `${OPERATIONS_FOLDER}${operation}/`;

/** Once this object exists, the operation has ended. */
export const finalRecordKey = (operation: string): string => `${operationFolder(operation)}1.json`;

/** True for a record's key, but not for the plan that is stored in the same folder. */
export const isOperationRecordKey = (key: string): boolean => /\/\d+\.json$/.test(key);

/** The page length in characters, chosen so that an escaped page fits in one payload. */
const PAGE_LENGTH = 16_000;

/** One page of a text. */
export interface TextPage {
  readonly text: string;
  readonly pages: number;
}

export const textPageAt = (text: string, page: number): TextPage => ({
  text: text.slice(page * PAGE_LENGTH, (page + 1) * PAGE_LENGTH),
  pages: Math.ceil(text.length / PAGE_LENGTH),
});

/** All pages of a text that may be too long for one payload. */
export const splitIntoPages = (text: string): string[] =>
  Array.from({ length: textPageAt(text, 0).pages }, (_, page) => textPageAt(text, page).text);

/** Returns the name under which a workflow run stores its state at continue-as-new. Runs are numbered from 1. */
export const continueAsNewStateName = (run: number): string => `run-${run}`;

export interface TextPageId {
  readonly operation: string;
  /** The name of the stored text that the page belongs to, such as `run-1`. */
  readonly of: string;
  readonly page: number;
}

export const storeKeyOfTextPage = ({ operation, of, page }: TextPageId): string =>
  `${operationFolder(operation)}${of}-${page}.txt`;
