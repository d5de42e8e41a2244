import type { PageWrite } from '../../activities/store/store-mutations.ts';
import { pagesOf, type PageName } from '../../domain/store/operation-text.ts';

type Text = Omit<PageName, 'page'>;
type Call<I, R> = (input: I, summary: string) => Promise<R>;

/** Keeps a text in the zone store that grows with the zone. Returns how many pages it has. */
export async function writeText(name: Text, text: string, write: Call<PageWrite, unknown>): Promise<number> {
  const pages = pagesOf(text);
  const all = pages.map((one, page) =>
    write({ ...name, page, text: one }, `writing ${name.of} (${page + 1} of ${pages.length})`),
  );
  await Promise.all(all);
  return pages.length;
}

/** The text that was kept. */
export async function readText(name: Text, pages: number, read: Call<PageName, string>): Promise<string> {
  const all = Array.from({ length: pages }, (_, page) =>
    read({ ...name, page }, `reading ${name.of} (${page + 1} of ${pages})`),
  );
  return (await Promise.all(all)).join('');
}
