import { format, resolveConfig } from 'prettier';

/** Formats a generated file. Tables get no padding, which would be most of a page's size, so `.prettierignore` lists such pages. */
export async function formatGenerated(text: string, path: string): Promise<string> {
  const formatted = await format(text, { ...(await resolveConfig(path)), filepath: path });
  if (!path.endsWith('.md')) return formatted;
  return formatted.replaceAll(/^\|.*\|$/gm, (row) =>
    row.replaceAll(/ {2,}/g, ' ').replaceAll(/-{4,}/g, '---'),
  );
}
