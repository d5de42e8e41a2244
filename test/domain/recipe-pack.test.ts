import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { after, beforeEach, test } from 'node:test';
import { packRecipe } from '../../planning/recipes/pack.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { ImageFeature } from '../../domain/recipe.ts';

const home = mkdtempSync(join(tmpdir(), 'zonewright-recipe-'));
after(() => rmSync(home, { recursive: true }));

const RECIPE = `
name: web
instanceType: t3.small
files:
  - {to: /usr/local/bin/tool, tool: tool}
  - {to: /etc/web, path: files}
  - {to: /etc/secret, path: files/a.conf, mode: "0600"}
units: [{path: units/web.service, enable: true}]
install: install.sh
`;

let count = 0;
let folder = '';
let options = { resolveTool: async (name: string) => join(folder, name), cache: '' };

/** Creates a copy of the recipe folder at a new path, as if checked out with this umask. */
function makeFolder(yaml = RECIPE, umask = 0): string {
  const recipeFolder = join(home, `folder${(count += 1)}`);
  for (const sub of ['files/deep', 'units']) mkdirSync(join(recipeFolder, sub), { recursive: true });
  const put = (path: string, text: string, mode: number): void => {
    writeFileSync(join(recipeFolder, path), text);
    chmodSync(join(recipeFolder, path), mode & ~umask);
  };
  put('recipe.yaml', yaml, 0o644);
  put('files/a.conf', 'a=1\n', 0o664);
  put('files/deep/run', '#!/bin/sh\n', 0o775);
  put('units/web.service', '[Service]\nExecStart=/bin/true\n', 0o644);
  put('install.sh', '#!/bin/sh\n', 0o644);
  put('tool', 'binary', 0o755);
  return recipeFolder;
}

beforeEach(() => {
  folder = makeFolder();
  options = { ...options, cache: join(home, `cache${count}`) };
});

test("packRecipe() gives the same bytes regardless of the folder's path, umask and file times", async () => {
  const first = await packRecipe(folder, options);
  const bytes = readFileSync(first.archivePath);
  const again = makeFolder(RECIPE, 0o22);
  utimesSync(join(again, 'files/a.conf'), 1, 1);
  const second = await packRecipe(again, { ...options, cache: join(home, 'other-cache') });
  assert.equal(second.digest, first.digest);
  assert.equal(second.archiveSha256, first.archiveSha256);
  assert.ok(readFileSync(second.archivePath).equals(bytes));
  assert.equal(createHash('sha256').update(bytes).digest('hex'), first.archiveSha256);
});

test("the archive contains the recipe's files with fixed owner and timestamps", async () => {
  const { archivePath } = await packRecipe(folder, options);
  const listing = execFileSync('tar', ['--full-time', '--numeric-owner', '--utc', '-tvzf', archivePath], {
    encoding: 'utf8',
  });
  const lines = listing
    .trim()
    .split('\n')
    .map((line) => line.split(/\s+/));
  assert.deepEqual(
    lines.map(([mode, , , , , path]) => [mode, path]),
    [
      ['-rwxr-xr-x', 'install.sh'],
      ['-rw-r--r--', 'recipe.json'],
      ['-rw-------', 'root/etc/secret'],
      ['-rw-r--r--', 'root/etc/web/a.conf'],
      ['-rwxr-xr-x', 'root/etc/web/deep/run'],
      ['-rwxr-xr-x', 'root/usr/local/bin/tool'],
      ['-rw-r--r--', 'units/web.service'],
    ],
  );
  assert.ok(lines.every(([, owner, , day]) => owner === '0/0' && day === '1970-01-01'));
});

test('every change of contents, mode or recipe changes the digest', async () => {
  const digests = new Set([(await packRecipe(folder, options)).digest]);
  writeFileSync(join(folder, 'files/a.conf'), 'a=2\n');
  digests.add((await packRecipe(folder, options)).digest);
  chmodSync(join(folder, 'files/a.conf'), 0o755);
  digests.add((await packRecipe(folder, options)).digest);
  writeFileSync(join(folder, 'recipe.yaml'), `${RECIPE}packages: [curl]\n`);
  digests.add((await packRecipe(folder, options)).digest);
  assert.equal(digests.size, 4);
});

test('a cached archive is reused unless it is damaged', async () => {
  const { archivePath } = await packRecipe(folder, options);
  const whole = readFileSync(archivePath);
  utimesSync(archivePath, 1, 1);
  await packRecipe(folder, options);
  assert.equal(execFileSync('stat', ['-c', '%Y', archivePath], { encoding: 'utf8' }).trim(), '1');
  writeFileSync(archivePath, whole.subarray(0, 10));
  await packRecipe(folder, options);
  assert.ok(readFileSync(archivePath).equals(whole));
});

test("changed contents change the digest even if the file's size and modification time are the same", async () => {
  const tool = join(folder, 'tool');
  const put = async (text: string) => {
    writeFileSync(tool, text);
    utimesSync(tool, 1, 1);
    const { digest, archivePath } = await packRecipe(folder, options);
    return {
      digest,
      text: execFileSync('tar', ['-xzOf', archivePath, 'root/usr/local/bin/tool'], { encoding: 'utf8' }),
    };
  };
  const one = await put('tool 1.0.1');
  const two = await put('tool 1.0.2');
  assert.deepEqual([one.text, two.text], ['tool 1.0.1', 'tool 1.0.2']);
  assert.notEqual(one.digest, two.digest);
});

test('files that a builder could not install or run are all reported in one error', async () => {
  const files = ['/tmp/x', '/etc/machine-id', '/etc/ssh/ssh_host_rsa_key', '/opt/a', '/opt/a/b'].map(
    (to) => `{to: ${to}, path: tool}`,
  );
  const recipeFolder = makeFolder(`${HEAD}files: [${files.join(', ')}]\ninstall: install.sh\n`);
  writeFileSync(join(recipeFolder, 'install.sh'), '#!/bin/sh\r\necho\r\n');
  await assert.rejects(packRecipe(recipeFolder, options), (error) => {
    assert.ok(error instanceof InvalidInput, String(error));
    assert.deepEqual(
      error.issues.map(({ value }) => value),
      ['root/opt/a/b', '/tmp/x', '/etc/machine-id', '/etc/ssh/ssh_host_rsa_key', '#!/bin/sh\r'],
    );
    return true;
  });
  await refused(`${HEAD}install: files`, 'install', /a plain file/);
  await refused(`${HEAD}units: [{path: tool}]`, 'units[0].path', /a file named like a systemd unit/);
});

async function refused(yaml: string, path: string, expected: RegExp): Promise<void> {
  await assert.rejects(packRecipe(makeFolder(yaml), options), (error) => {
    assert.ok(error instanceof InvalidInput, String(error));
    assert.equal(error.issues[0]?.path, path);
    assert.match(error.issues[0]?.expected ?? '', expected);
    return true;
  });
}

const HEAD = 'name: web\ninstanceType: t3.small\n';

test('missing files are refused by their path', async () => {
  await refused(`${HEAD}files: [{to: /x, path: nothing}]`, 'files[0].path', /that exists/);
  await refused(`${HEAD}units: [{path: units/none.service}]`, 'units[0].path', /that exists/);
  await refused(`${HEAD}install: none.sh`, 'install', /that exists/);
  await assert.rejects(packRecipe(home, options), /recipe\.yaml" — expected a file that exists/);
});

test('all errors in the recipe and its files are reported together, before any tool is downloaded', async () => {
  const resolveTool = Object.assign(() => assert.fail('a tool was obtained'), {
    names: async () => ['tool'],
  });
  const yaml = `name: Web
instanceType: t3.small
pakages: [curl]
files: [{to: /x, path: none}, {to: y, path: tool}, {to: /z, tool: tol}, {to: /t, tool: tool}]
units: [{path: units}, {path: none.service}]
install: files
`;
  await assert.rejects(packRecipe(makeFolder(yaml), { ...options, resolveTool }), (error) => {
    assert.ok(error instanceof InvalidInput, String(error));
    assert.deepEqual(error.issues.map(({ path }) => path).toSorted(), [
      'files[0].path',
      'files[1].to',
      'files[2].tool',
      'install',
      'name',
      'pakages',
      'units[0].path',
      'units[1].path',
    ]);
    return true;
  });
});

test('a symlink that points outside the folder is refused', async () => {
  const recipeFolder = makeFolder(`${HEAD}files: [{to: /x, path: link}]`);
  symlinkSync('/etc/passwd', join(recipeFolder, 'link'));
  await assert.rejects(packRecipe(recipeFolder, options), /link.*stays inside the recipe folder/);
});

/** The issues of a recipe that packs `files`, after `prepare` has changed that folder. Paths are relative to it. */
async function issuesOf(prepare: (files: string) => void): Promise<readonly string[]> {
  const recipeFolder = realpathSync(makeFolder(`${HEAD}files: [{to: /x, path: files}]`));
  prepare(join(recipeFolder, 'files'));
  try {
    await packRecipe(recipeFolder, options);
    return [];
  } catch (error) {
    assert.ok(error instanceof InvalidInput, String(error));
    assert.match(error.message, /recipe\.yaml/);
    return error.issues.map(
      ({ value, expected }) => `${relative(join(recipeFolder, 'files'), String(value))}: ${expected}`,
    );
  }
}

test('scripts in a Windows format are refused by name; other files may have CRLF', async () => {
  const issues = await issuesOf((files) => {
    writeFileSync(join(files, 'bom'), '\uFEFF#!/bin/sh\n', { mode: 0o755 });
    writeFileSync(join(files, 'deep/python'), '#!/usr/bin/env python3\r\n', { mode: 0o755 });
    writeFileSync(join(files, 'sourced'), '#!/bin/bash\r\n');
    writeFileSync(join(files, 'module.py'), '#!/usr/bin/env python3\r\n');
    writeFileSync(join(files, 'notes.txt'), 'text\r\n', { mode: 0o755 });
    writeFileSync(join(files, 'heredoc'), '#!/bin/sh\ncat <<END\nHTTP/1.1 200 OK\r\nEND\n', { mode: 0o755 });
  });
  assert.match(
    issues.toSorted().join('\n'),
    /^bom: .*byte order mark.*\ndeep\/python: .*CRLF.*\nsourced: .*CRLF.*$/,
  );
});

test('entries of a folder that cannot be packed are all reported by name', async () => {
  const issues = await issuesOf((files) => {
    symlinkSync('nowhere', join(files, 'dangling'));
    symlinkSync('.', join(files, 'loop'));
    symlinkSync('../tool', join(files, 'outside'));
    symlinkSync('a.conf', join(files, 'fine'));
    execFileSync('mkfifo', [join(files, 'pipe')]);
    writeFileSync(Buffer.concat([Buffer.from(`${files}/caf`), Buffer.from([0xe9])]), '');
  });
  assert.match(
    issues.toSorted().join('\n'),
    /^caf.: .*UTF-8\ndangling: .*that exists\nloop: a link to a plain file.*\noutside: .*inside the folder.*\npipe: .*pipe or device$/,
  );
});

test('a destination that is invalid on Linux or does not persist in the image is refused', async () => {
  const to = (path: string): string => `${HEAD}files: [{to: "${path}", path: tool}]`;
  await refused(to(`/${'é'.repeat(128)}`), 'files', /at most 255 bytes/);
  await refused(to('/folder'.repeat(600)), 'files', /at most 4000 bytes/);
  await refused(to('/a\\0b'), 'files', /NUL/);
  await refused(to('/var/lock/x'), 'files', /a destination that persists in the image/);
});

test('file manager metadata such as .DS_Store does not change the digest', async () => {
  mkdirSync(join(folder, 'files/empty'));
  const { digest } = await packRecipe(folder, options);
  for (const name of ['.DS_Store', 'empty/.DS_Store', 'deep/Thumbs.db', 'desktop.ini'])
    writeFileSync(join(folder, 'files', name), 'view settings');
  writeFileSync(join(folder, 'files/._a.conf'), Buffer.from([0, 5, 0x16, 7, 0, 2]));
  assert.equal((await packRecipe(folder, options)).digest, digest);
});

test('an empty folder is part of the digest, and may be named twice', async () => {
  const recipeFolder = makeFolder(`${HEAD}files: [{to: /x, path: files}, {to: /x/deep/empty, path: empty}]`);
  mkdirSync(join(recipeFolder, 'empty'));
  const { digest } = await packRecipe(recipeFolder, options);
  for (const name of ['deep/empty', 'other']) mkdirSync(join(recipeFolder, 'files', name));
  assert.notEqual((await packRecipe(recipeFolder, options)).digest, digest);
});

test('a recipe of plain files has the digest that 0.2.0 gave it', async () => {
  assert.equal(
    (await packRecipe(folder, options)).digest,
    'd8b41c953f9182c26faf287b5b6df883e11500a72d2846d8a122fbcb0b3533c6',
  );
});

test('two files with the same destination are refused', async () => {
  await refused(
    `${HEAD}files: [{to: /x, path: tool}, {to: /x, path: install.sh}]`,
    'files',
    /one file at this destination/,
  );
});

test('packRecipe() reports the optional features that the image lacks', async () => {
  const recipeFolder = makeFolder(`${HEAD}files: [{to: /x, tool: tool, for: monitoring}]`);
  const lacks = async (extras: ImageFeature[]) =>
    (await packRecipe(recipeFolder, { ...options, extras })).lacks;
  assert.deepEqual(await lacks([]), ['monitoring']);
  assert.deepEqual(await lacks(['monitoring']), []);
});

test('a file from a URL is downloaded once, and is refused if its checksum differs', async () => {
  let requests = 0;
  const server = createServer((_request, response) => {
    requests += 1;
    response.end('fetched');
  }).listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  try {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/file`;
    const sha256 = createHash('sha256').update('fetched').digest('hex');
    const recipeFolder = makeFolder(`${HEAD}files: [{to: /x, url: "${url}", sha256: ${sha256}}]`);
    const { digest } = await packRecipe(recipeFolder, options);
    assert.equal((await packRecipe(recipeFolder, options)).digest, digest);
    assert.equal(requests, 1);
    await refused(
      `${HEAD}files: [{to: /x, url: "${url}", sha256: "${'0'.repeat(64)}"}]`,
      'files[0].sha256',
      new RegExp(sha256),
    );
  } finally {
    server.close();
  }
});
