/** Every relative link in the docs must lead to an existing file and heading, and the index must list every page. */
import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';

const root = dirname(dirname(import.meta.dirname));
const PAGES = ['*.md', 'docs/**/*.md', 'examples/**/*.md'];

const proseOf = (page: string): string =>
  readFileSync(join(root, page), 'utf8').replaceAll(/```.*?```/gs, '');

/** The targets of a page's links and images, without those that have a URL scheme. */
const linksOf = (page: string): string[] =>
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

function isBroken(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path);
  if (!existsSync(join(root, target))) return true;
  return anchor !== undefined && !anchorsOf(target).includes(anchor);
}

test('every link leads to an existing file and heading', () => {
  const links = globSync(PAGES, { cwd: root }).flatMap((page) =>
    linksOf(page).map((link) => ({ page, link })),
  );
  assert.ok(links.length > 300, `only ${links.length} found`);
  assert.deepEqual(
    links.filter(({ page, link }) => isBroken(page, link)),
    [],
  );
});

test('the index lists every page', () => {
  const listed = new Set(linksOf('docs/README.md'));
  assert.deepEqual(
    globSync('*/*.md', { cwd: join(root, 'docs') }).filter((page) => !listed.has(page)),
    [],
  );
});

test('the check detects a missing file and a missing heading', () => {
  assert.ok(isBroken('README.md', 'docs/missing.md'));
  assert.ok(isBroken('README.md', 'CONTRIBUTING.md#missing'));
  assert.ok(!isBroken('README.md', 'CONTRIBUTING.md#set-up'));
});
