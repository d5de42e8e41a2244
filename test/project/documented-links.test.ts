/** Every relative link in the docs must lead to an existing file and heading, and the index must list every page. */
import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { assertLinksWork, isBroken, linksOf } from './links.ts';

const root = dirname(dirname(import.meta.dirname));

test('every link leads to an existing file and heading', () => assertLinksWork(root));

/** False for a path outside the repository's folders, such as a file of a user's project. */
const isMissing = (path: string): boolean =>
  existsSync(join(root, path.split('/')[0])) && !existsSync(join(root, path));

// The package lacks most source files, so pages name them by their paths instead of linking to them.
test('every source file that a page names exists', () => {
  const missing = globSync('docs/**/*.md', { cwd: root }).flatMap((page) =>
    (readFileSync(join(root, page), 'utf8').match(/(?<=`)[\w-]+\/[\w./-]+\.ts(?=`)/g) ?? [])
      // The build may be missing or older than the sources, so look for the source of a built file.
      .map((path) => path.replace(/^dist\/(.*)\.d\.ts$/, '$1.ts'))
      .filter((path) => path.startsWith('dist/') || isMissing(path))
      .map((path) => `${page}: ${path}`),
  );
  assert.deepEqual(missing, []);
});

test('the index lists every page', () => {
  const listed = new Set(linksOf(join(root, 'docs/README.md')));
  assert.deepEqual(
    globSync('*/*.md', { cwd: join(root, 'docs') }).filter((page) => !listed.has(page)),
    [],
  );
});

test('the check detects a missing file and a missing heading', () => {
  assert.ok(isBroken(join(root, 'README.md'), 'docs/missing.md'));
  assert.ok(isBroken(join(root, 'README.md'), 'CONTRIBUTING.md#missing'));
  assert.ok(!isBroken(join(root, 'README.md'), 'CONTRIBUTING.md#set-up'));
});
