import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ARCHITECTURE_PAGE, renderDiagram } from '../../docs/pictures/architecture.ts';
import { findCycles, readImports, subfolderImports, TOP_LEVEL_FOLDERS } from '../../docs/pictures/imports.ts';
import { LAYERS } from '../../oxlint.config.ts';

const root = join(import.meta.dirname, '../..');
const page = readFileSync(ARCHITECTURE_PAGE, 'utf8');
const imports = readImports();

test('the architecture diagram is current (to update it: node docs/pictures/architecture.ts)', () => {
  assert.equal(/```mermaid\n[^`]*```/.exec(page)?.[0], renderDiagram(imports));
});

test('no layer imports a layer above it, or is allowed to', () => {
  const allowed = Object.entries(LAYERS).flatMap(([from, layer]) =>
    [...layer.imports, ...(layer.types ?? [])].map((to) => ({ from, to })),
  );
  const row = (path) => TOP_LEVEL_FOLDERS.indexOf(path.split('/')[0]);
  const upward = [...allowed, ...imports].filter(({ from, to }) => row(to) >= 0 && row(to) < row(from));
  assert.deepEqual(upward, []);
});

test('files have no import cycles, including dynamic imports', () => {
  assert.deepEqual([...findCycles(imports.map(({ from, to }) => [from, to]))], []);
});

test('the subfolders of a top-level folder have no import cycles', () => {
  // The migrations are pieces of several subjects, and each imports its own.
  const current = imports.filter(({ from }) => !from.startsWith('domain/store/migrations/'));
  for (const folder of TOP_LEVEL_FOLDERS)
    assert.deepEqual([...findCycles(subfolderImports(current, folder))], [], folder);
});

test('no folder keeps code for older programs', () => {
  const patterns = [...TOP_LEVEL_FOLDERS, 'schema'].map((folder) => `${folder}/**/compat`);
  assert.deepEqual(globSync(patterns, { cwd: root }), [], 'stored data is read in domain/store/migrations/');
});

test('every path on the architecture page exists', () => {
  const paths = [...page.matchAll(/`([\w.-]+(?:\/[\w.-]*)+|oxlint\.config\.ts)`/g)].map(
    ([, path = '']) => path,
  );
  assert.ok(paths.length > 20);
  assert.deepEqual(
    paths.filter((path) => !existsSync(join(root, path))),
    [],
  );
});

test('each file in the tour of a roll has the names that the tour gives, in that order', () => {
  const stops = page.match(/^\d\. `.*(\n {3}.*)*/gm);
  assert.equal(stops.length, 8);
  for (const stop of stops) {
    const [path, ...names] = [...stop.matchAll(/`(.+?)`/g)].map(([, name]) => name);
    let code = readFileSync(join(root, path), 'utf8').replaceAll(/\/\*[^]*?\*\/|^import [^;]*;/gm, '');
    for (const name of names) {
      const at = code.search(new RegExp(`\\b${name}[(']`));
      assert.notEqual(at, -1, `${name} in ${path}`);
      code = code.slice(at);
    }
  }
});
