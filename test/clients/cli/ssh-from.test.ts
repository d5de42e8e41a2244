/** `zone update --ssh-from` edits the user's zone file. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chownSync, linkSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parse } from 'yaml';
import { applySshFrom } from '../../../clients/cli/zone/ssh-from.ts';
import { editFile } from '../../../clients/project/edit-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-ssh-from-'));
after(() => rmSync(folder, { recursive: true }));
const EXAMPLE = readFileSync(new URL('../../../examples/zone.yaml', import.meta.url), 'utf8').replace(
  /recipe: .*/,
  'recipe: builtin:zone',
);
const LIST = /sshFrom: .*/;

async function admit(text, sshFrom, name = 'zone.yaml') {
  writeFileSync(join(folder, name), text);
  await applySshFrom({ progress: () => undefined }, join(folder, name), { sshFrom });
  return readFileSync(join(folder, name), 'utf8');
}

for (const [form, text] of Object.entries({
  'a list on one line': EXAMPLE,
  'a list with comments': EXAMPLE.replace(LIST, 'sshFrom:\n    - 198.18.0.0/15 # the office'),
  'no list': EXAMPLE.replace(LIST, '# sshFrom: []'),
  'an empty key': EXAMPLE.replace(LIST, 'sshFrom:'),
  "Windows' line ends": EXAMPLE.replaceAll('\n', '\r\n'),
}))
  test(`a file with ${form} gains the address once, and keeps its values and comments`, async () => {
    const expected = parse(text);
    const edited = await admit(text, '203.0.113.10');
    expected.border.sshFrom = [...(expected.border.sshFrom ?? []), '203.0.113.10/32'];
    assert.deepEqual(parse(edited), expected);
    assert.deepEqual(edited.match(/#[^\n]*/g), text.match(/#[^\n]*/g));
    assert.equal(await admit(edited, '203.0.113.10/32'), edited);
  });

test('a JSON file stays JSON', async () => {
  const edited = await admit(JSON.stringify(parse(EXAMPLE)), '203.0.113.0/24', 'zone.json');
  assert.equal(JSON.parse(edited).border.sshFrom.at(-1), '203.0.113.0/24');
});

test('several ranges are all added, in the encoding of the file', async () => {
  const text = `\uFEFF${EXAMPLE}tags: { cost-center: 0420 }\n`;
  await admit(Buffer.from(text, 'utf16le'), '203.0.113.10,203.0.113.11');
  assert.equal(
    readFileSync(join(folder, 'zone.yaml'), 'utf16le'),
    text.replace('/15]', '/15, "203.0.113.10/32", "203.0.113.11/32"]'),
  );
});

test('a bad range, or a section that a merge key provides, leaves the file alone', async () => {
  const anchored = EXAMPLE.replace(/^border:\n( .*\n)+/m, '<<: { border: { instanceType: t3.small } }\n');
  for (const [text, range, error] of [
    [EXAMPLE, '203.0.113.10/24', /Invalid --ssh-from/],
    [anchored, '203.0.113.10', /Cannot set "border.sshFrom"/],
  ] as const) {
    await assert.rejects(admit(text, range), error);
    assert.equal(readFileSync(join(folder, 'zone.yaml'), 'utf8'), text);
  }
});

test('the file keeps its group', { skip: process.getuid?.() !== 0 && 'needs root' }, async () => {
  const file = join(folder, 'shared.yaml');
  writeFileSync(file, '');
  chownSync(file, 0, 1234);
  assert.match(await admit(EXAMPLE, '203.0.113.10', 'shared.yaml'), /203\.0\.113\.10/);
  assert.equal(statSync(file).gid, 1234);
});

const noLimit = spawnSync('prlimit', ['--version']).status !== 0 && 'needs "prlimit" from util-linux';

test('a file with a hard link stays whole if there is no room for the change', { skip: noLimit }, () => {
  const file = join(folder, 'linked.yaml');
  const link = join(folder, 'link.yaml');
  writeFileSync(file, EXAMPLE);
  linkSync(file, link);
  const module = new URL('../../../clients/project/edit-file.ts', import.meta.url);
  const script = `import('${module.href}').then((m) => m.editFile(process.argv[1], [['border', 'count'], 2]))`;
  const limit = `--fsize=${statSync(file).size + 3}`;
  const { stderr } = spawnSync('prlimit', [limit, process.execPath, '--eval', script, file], {
    env: { NODE_DISABLE_COMPILE_CACHE: '1' },
  });
  assert.match(String(stderr), /EFBIG/);
  assert.equal(readFileSync(link, 'utf8'), EXAMPLE);
});

test('a file with a hard link can grow and shrink', () => {
  const file = join(folder, 'resized.yaml');
  const link = join(folder, 'resized-link.yaml');
  writeFileSync(file, 'a: 1\n');
  linkSync(file, link);
  for (const value of [12_345, 2]) {
    editFile(file, [['a'], value]);
    assert.equal(readFileSync(link, 'utf8'), `a: ${value}\n`);
  }
});
