import type { PageWrite } from '../../activities/store/store-mutations.ts';
import { pagesOf, type PageName } from '../../domain/store/operation-text.ts';

type Text = Omit<PageName, 'page'>;
type Call<I, R> = (input: I, summary: string) => Promise<R>;

/** Writes a text that may exceed a payload to the zone store, in pages. Returns the number of pages. */
export async function writePagedText(
  name: Text,
  text: string,
  write: Call<PageWrite, unknown>,
): Promise<number> {
  const pages = pagesOf(text);
  const all = pages.map((one, page) =>
    write({ ...name, page, text: one }, `writing ${name.of} (${page + 1} of ${pages.length})`),
  );
  await Promise.all(all);
  return pages.length;
}

/** Reads a text that `writePagedText` wrote. */
export async function readPagedText(
  name: Text,
  pages: number,
  read: Call<PageName, string>,
): Promise<string> {
  const all = Array.from({ length: pages }, (_, page) =>
    read({ ...name, page }, `reading ${name.of} (${page + 1} of ${pages})`),
  );
  return (await Promise.all(all)).join('');
}
