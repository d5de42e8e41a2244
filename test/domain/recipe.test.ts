import assert from 'node:assert/strict';
import { test } from 'node:test';
import { canonicalArchiveListing } from '../../domain/image/archive.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { recipeSchema } from '../../domain/recipe.ts';
import { parseYaml } from '../../domain/input/yaml.ts';

const parseRecipe = (text: string, where: string) => parse(recipeSchema, parseYaml(text, where), where);
const minimal = 'name: web\ninstanceType: t3.small\n';

test('a minimal recipe gets its defaults', () => {
  assert.deepEqual(parseRecipe(minimal, 'recipe.yaml'), {
    name: 'web',
    architecture: 'x86_64',
    instanceType: 't3.small',
    options: { encrypted: true, imdsV2Only: true },
    packages: [],
    files: [],
    units: [],
    test: { units: [], commands: [] },
  });
});

const wrong: readonly [name: string, yaml: string, path: string, expected: RegExp][] = [
  ['a misspelt key', 'pakages: [curl]', 'pakages', /did you mean "packages"\?/],
  ['a misspelt nested key', 'test: {comands: []}', 'test.comands', /did you mean "commands"\?/],
  ['an unknown key', 'colour: red', 'colour', /no such key/],
  ['an unsupported architecture', 'architecture: mips', 'architecture', /"x86_64" or "arm64"/],
  ['a path outside the folder', 'install: ../install.sh', 'install', /inside the recipe folder/],
  [
    'a path that leaves the folder through a subfolder',
    'units: [{path: a/../../b}]',
    'units[0].path',
    /inside the recipe folder/,
  ],
  ['a relative target', 'files: [{to: etc/x, path: x}]', 'files[0].to', /an absolute path/],
  ['a target with ..', 'files: [{to: /etc/../x, path: x}]', 'files[0].to', /an absolute path/],
  ['no source', 'files: [{to: /x}]', 'files[0]', /exactly one of path, url, tool/],
  ['two sources', 'files: [{to: /x, path: x, tool: etcd}]', 'files[0]', /exactly one of path, url, tool/],
  [
    'a URL without checksum',
    'files: [{to: /x, url: "https://example.com/x"}]',
    'files[0].sha256',
    /"url" and "sha256" together/,
  ],
  ['a number as mode', 'files: [{to: /x, path: x, mode: 0755}]', 'files[0].mode', /octal/],
  ['a mode with set-uid', 'files: [{to: /x, path: x, mode: "4755"}]', 'files[0].mode', /octal mode/],
  ['a package with options', 'packages: ["-o=x"]', 'packages[0]', /name of a Debian package/],
];

for (const [name, yaml, path, expected] of wrong) {
  test(`${name} is refused with path, value and expectation`, () => {
    assert.throws(
      () => parseRecipe(minimal + yaml, 'recipe.yaml'),
      (error) => {
        assert.ok(error instanceof InvalidInput);
        const issue = error.issues.find((each) => each.path === path);
        assert.match(issue?.expected ?? `none for ${path}: ${error.message}`, expected);
        return true;
      },
    );
  });
}

test('the listing is the same in any order, and differs by path, mode and contents', () => {
  const entry = { path: 'a', mode: 0o644, bytes: 1, sha256: 'aa' };
  const other = { path: 'b', mode: 0o755, bytes: 1, sha256: 'bb' };
  assert.equal(canonicalArchiveListing([entry, other]), canonicalArchiveListing([other, entry]));
  for (const change of [{ path: 'c' }, { mode: 0o755 }, { sha256: 'cc' }]) {
    assert.notEqual(canonicalArchiveListing([{ ...entry, ...change }]), canonicalArchiveListing([entry]));
  }
});
