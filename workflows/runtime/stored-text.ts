import type { WriteTextPageInput } from '../../activities/store/store-mutations.ts';
import { splitIntoPages, type TextPageId } from '../../domain/store/operation-text.ts';

type Text = Omit<TextPageId, 'page'>;
type Call<I, R> = (input: I, summary: string) => Promise<R>;

/** Writes a text that may exceed a payload to the zone store, in pages. Returns the number of pages. */
export async function writeTextToStoreInPages(
  name: Text,
  text: string,
  write: Call<WriteTextPageInput, unknown>,
): Promise<number> {
  const pages = splitIntoPages(text);
  const all = pages.map((one, page) =>
    write({ ...name, page, text: one }, `writing ${name.of} (${page + 1} of ${pages.length})`),
  );
  await Promise.all(all);
  return pages.length;
}

/** Reads a text that `writeTextToStoreInPages` wrote. */
export async function readTextFromStoreInPages(
  name: Text,
  pages: number,
  read: Call<TextPageId, string>,
): Promise<string> {
  const all = Array.from({ length: pages }, (_, page) =>
    read({ ...name, page }, `reading ${name.of} (${page + 1} of ${pages})`),
  );
  return (await Promise.all(all)).join('');
}
