/** Reads and checks the relative links of Markdown pages, which are given by their absolute paths. */
import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const PAGES = ['*.md', 'docs/**/*.md', 'examples/**/*.md'];

const proseOf = (page: string): string => readFileSync(page, 'utf8').replaceAll(/```.*?```/gs, '');

/** The targets of a page's links and images, without those that have a URL scheme. */
export const linksOf = (page: string): string[] =>
  [...proseOf(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target = '']) => target)
    .filter((target) => !/^\w+:/.test(target));

/** The anchors that GitHub gives to a page's headings. It numbers repeated ones. */
function anchorsOf(page: string): string[] {
  const slugs = [...proseOf(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
  return slugs.map((slug, at) => {
    const earlier = slugs.slice(0, at).filter((other) => other === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}

export function isBroken(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path);
  if (!existsSync(target)) return true;
  return anchor !== undefined && !anchorsOf(target).includes(anchor);
}

/** @param root a checkout or an installed package */
export function assertLinksWork(root: string): void {
  const links = globSync(PAGES, { cwd: root }).flatMap((page) =>
    linksOf(join(root, page)).map((link) => ({ page, link })),
  );
  assert.ok(links.length > 300, `only ${links.length} found`);
  assert.deepEqual(
    links.filter(({ page, link }) => isBroken(join(root, page), link)),
    [],
  );
}
