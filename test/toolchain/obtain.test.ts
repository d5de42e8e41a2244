import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { locateTool, obtainTool } from '../../toolchain/engine.ts';
import { fetchJars, parseJarList, readJarList } from '../../toolchain/development/maven.ts';
import { runCommand } from '../../toolchain/run.ts';
import { condaPackage } from '../../toolchain/conda.ts';
import { thisPlatform } from '../../toolchain/platform.ts';
import { type ToolPackage, type ToolProgress, PROGRESS_READY, type Tool } from '../../toolchain/tool.ts';
import { toyFrom, toyScript, toyTool } from './toy.ts';
import { untilValue } from '../waiting.ts';

const OTHER = { os: 'linux', arch: process.arch === 'x64' ? 'arm64' : 'amd64' };
const OTHER_VARIABLE = `ZONEWRIGHT_TOY_LINUX_${OTHER.arch.toUpperCase()}`;

const failing = (script: string): ToolPackage => ({
  name: 'toy',
  version: '2.1.0',
  from: 'Go build',
  seconds: 1,
  cacheKey: async () => [],
  make: async (_folder, context) => void (await context.run('/bin/sh', ['-c', script])),
});

let folder: string;
let journal: string;
const path = process.env['PATH'];
const none = () => undefined;
const obtain = (tool: Tool) => obtainTool(tool, none, { onProgress: () => {} });
const buildCount = () => (existsSync(journal) ? readFileSync(journal, 'utf8').trim().split('\n').length : 0);
const cacheEntries = () => {
  const tools = join(folder, 'cache', 'tools', 'toy');
  return existsSync(tools) ? readdirSync(tools) : [];
};

function putOnPath(name: string, version: string): string {
  const bin = join(folder, name);
  mkdirSync(bin);
  writeFileSync(join(bin, 'toy'), toyScript(version));
  chmodSync(join(bin, 'toy'), 0o755);
  process.env['PATH'] = `${bin}:${process.env['PATH']}`;
  return join(bin, 'toy');
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'toolchain-'));
  journal = join(folder, 'journal');
  // Every release in this file is served by the test itself.
  delete process.env['ZONEWRIGHT_RELEASE_DOWNLOADS'];
  process.env['ZONEWRIGHT_CACHE'] = join(folder, 'cache');
});

afterEach(() => {
  process.env['PATH'] = path;
  delete process.env['ZONEWRIGHT_CACHE'];
  delete process.env['ZONEWRIGHT_TOY'];
  delete process.env[OTHER_VARIABLE];
  rmSync(folder, { recursive: true });
});

describe('obtainTool()', () => {
  test('the environment variable wins over PATH', async () => {
    putOnPath('bin', '2.1.0');
    const mine = join(folder, 'mine');
    writeFileSync(mine, '');
    process.env['ZONEWRIGHT_TOY'] = mine;
    assert.equal(await obtain(toyTool({ journal })), mine);
  });

  test('a variable that points at a missing file is an error', async () => {
    process.env['ZONEWRIGHT_TOY'] = '/nowhere/toy';
    await assert.rejects(obtain(toyTool()), {
      name: 'ToolUnavailableError',
      message:
        'Cannot obtain "toy" 2.1.0\n  ZONEWRIGHT_TOY names "/nowhere/toy", which does not exist\n  To continue, correct or unset ZONEWRIGHT_TOY.',
    });
  });

  test('the right version on PATH is found even after a wrong one', async () => {
    const right = putOnPath('right', '2.1.0');
    putOnPath('wrong', '2.0.9');
    assert.equal(await obtain(toyTool({ journal })), right);
    assert.equal(buildCount(), 0);
  });

  test('a tool for an image is never taken from PATH, even if the version matches', async () => {
    const onPath = putOnPath('right', '2.1.0');
    const baked = await obtainTool(toyTool({ journal }), none, { pinned: true, onProgress: () => {} });
    assert.notEqual(baked, onPath);
    assert.equal(buildCount(), 1);
  });

  test('a wrong version on PATH is ignored and the tool is built once', async () => {
    putOnPath('wrong', '2.0.9');
    const tool = toyTool({ journal });
    assert.equal(await locateTool(tool, none), undefined);
    const first = await obtain(tool);
    assert.equal(await runCommand(first, []), 'toy version 2.1.0\n');
    assert.equal(await obtain(tool), first);
    assert.equal(buildCount(), 1);
    assert.deepEqual(await locateTool(tool, none), { origin: 'cache', path: first, version: '2.1.0' });
  });

  test('different cache keys use different folders', async () => {
    assert.notEqual(await obtain(toyTool({ flavour: 'salt' })), await obtain(toyTool({ flavour: 'pepper' })));
  });

  test('a failure lists the cause for each source, and only the remedies that apply', async () => {
    process.env['PATH'] = folder;
    const conda = condaPackage({ name: 'toy', version: '2.1.0', packages: ['toy'], programs: ['toy'] });
    const tool = toyFrom(conda, failing('echo downloading; echo 403 $0 >&2; exit 1'));
    const causes = [
      'Cannot obtain "toy" 2.1.0',
      '  conda-forge: micromamba is not on PATH',
      '  Go build: "/bin/sh -c echo downloading; echo 403 $0 >&2; exit 1" exited with code 1',
      '    downloading',
      '    403 /bin/sh',
      '  To continue, install micromamba, or ',
    ].join('\n');
    const own = 'set ZONEWRIGHT_TOY to the path of your own copy.';
    await assert.rejects(obtain(tool), { message: `${causes}put toy 2.1.0 on PATH, or ${own}` });
    await assert.rejects(obtainTool(tool, none, { pinned: true, onProgress: none }), {
      message: causes + own,
    });
    assert.deepEqual(cacheEntries(), []);
  });

  test('the error for an unwritable cache names ZONEWRIGHT_CACHE', async () => {
    writeFileSync(join(folder, 'cache'), '');
    await assert.rejects(obtain(toyTool()), { name: 'CacheError', message: /set ZONEWRIGHT_CACHE/ });
  });
});

describe('a tool for another platform', () => {
  const obtainOther = (tool: Tool) => obtainTool(tool, none, { platform: OTHER, onProgress: none });

  test('is never this host’s copy, whether from the variable, PATH or the cache', async () => {
    const own = await obtain(toyTool({ journal }));
    process.env['ZONEWRIGHT_TOY'] = own;
    const onPath = putOnPath('bin', '2.1.0');
    assert.ok(![own, onPath].includes(await obtainOther(toyTool({ journal }))));
    assert.equal(buildCount(), 2);
  });

  test('has its own environment variable', async () => {
    process.env[OTHER_VARIABLE] = folder;
    assert.equal(await obtainOther(toyTool()), folder);
  });

  test('is refused if it can only be built on that platform', async () => {
    await assert.rejects(obtainOther(toyFrom(failing('true'))), {
      message: new RegExp(`needs a linux-${OTHER.arch} computer[^]*set ${OTHER_VARIABLE} to`),
    });
  });
});

describe('the cache', () => {
  const start = (delayMs: number): ChildProcess =>
    spawn(process.execPath, [join(import.meta.dirname, 'toy.ts'), journal, String(delayMs)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
  const result = async (child: ChildProcess) => {
    let text = '';
    child.stdout?.on('data', (chunk: Buffer) => (text += chunk.toString()));
    const [code] = (await once(child, 'close')) as [number | null];
    return { code, text };
  };

  test('is filled only once by two concurrent runs', async () => {
    const [one, two] = await Promise.all([result(start(600)), result(start(600))]);
    assert.equal(one.code, 0);
    assert.deepEqual(two, one);
    assert.equal(buildCount(), 1);
    assert.equal(cacheEntries().length, 1);
  });

  test('recovers from the partial build and the lock of a killed run', async () => {
    const killed = start(60_000);
    const closed = once(killed, 'close');
    await untilValue(() => buildCount() !== 0, Boolean, 120, 20);
    assert.ok(killed.kill('SIGKILL'));
    await closed;
    assert.ok(cacheEntries().some((entry) => entry.endsWith('.partial')));
    assert.ok(cacheEntries().some((entry) => entry.endsWith('.lock')));

    const built = await obtain(toyTool({ journal }));

    assert.equal(await runCommand(built, []), 'toy version 2.1.0\n');
    assert.equal(cacheEntries().length, 1);
    assert.equal(buildCount(), 2);
  });
});

describe('an official release', () => {
  let server: Server;
  let archive: Buffer;
  const url = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}/toy.tar.gz`;
  const sha256 = () => createHash('sha256').update(archive).digest('hex');
  const to = { members: { 'release/toy-linux': 'toy' } };

  beforeEach(async () => {
    mkdirSync(join(folder, 'release'));
    writeFileSync(join(folder, 'release', 'toy-linux'), toyScript('2.1.0'), { mode: 0o755 });
    await runCommand('tar', ['-czf', join(folder, 'toy.tar.gz'), '-C', folder, 'release']);
    archive = readFileSync(join(folder, 'toy.tar.gz'));
    const sums = `${'1'.repeat(64)}  other.tar.gz\n${sha256()}  toy.tar.gz\n`;
    const texts: Record<string, string> = { '/SUMS': sums, '/bare': sha256(), '/wrong': '2'.repeat(64) };
    server = createServer((request, response) => response.end(texts[request.url ?? ''] ?? archive)).listen(
      0,
      '127.0.0.1',
    );
    await once(server, 'listening');
  });
  afterEach(() => server.close());

  test('is used if its checksum matches the pinned one', async () => {
    const got = await obtain(toyTool({ journal, downloads: [{ url: url(), sha256: sha256(), to }] }));
    assert.equal(await runCommand(got, []), 'toy version 2.1.0\n');
    assert.equal(buildCount(), 0);
  });

  test('is refused if its checksum differs, without falling back to a build', async () => {
    const downloads = [{ url: url(), sha256: '0'.repeat(64), to }];
    await assert.rejects(obtain(toyTool({ journal, downloads })), {
      name: 'ToolUnavailableError',
      message: new RegExp(`the SHA-256 of ${url()} is ${sha256()}, expected 0{64}`),
    });
    assert.equal(buildCount(), 0);
    assert.deepEqual(cacheEntries(), []);
  });

  test('is checked against the publisher’s checksum file if no checksum is pinned', async () => {
    const checkedBy = (file: string) =>
      obtain(
        toyTool({ journal, downloads: [{ url: url(), sha256: { url: new URL(file, url()).href }, to }] }),
      );
    for (const file of ['SUMS', 'bare'])
      assert.equal(await runCommand(await checkedBy(file), []), 'toy version 2.1.0\n');
    await assert.rejects(checkedBy('wrong'), /expected 2{64}/);
    assert.equal(buildCount(), 0);
  });

  test('is not requested if release downloads are disabled', async () => {
    process.env['ZONEWRIGHT_RELEASE_DOWNLOADS'] = 'off';
    server.on('request', () => assert.fail('the release was requested'));
    await obtain(toyTool({ journal, downloads: [{ url: url(), sha256: sha256(), to }] }));
    assert.equal(buildCount(), 1);
  });

  test('falls back to a build if its server is unreachable', async () => {
    const address = url();
    const downloads = [{ url: address, sha256: sha256(), to }];
    server.close();
    await once(server, 'close');
    const events: ToolProgress[] = [];
    const tool = toyTool({ journal, downloads });
    const got = await obtainTool(tool, none, { onProgress: (progress) => events.push(progress) });
    assert.equal(await runCommand(got, []), 'toy version 2.1.0\n');
    assert.equal(buildCount(), 1);
    assert.ok(events.every(({ tool: name }) => name === 'toy'));
    assert.ok(events.some(({ message }) => message === 'downloading release 2.1.0'));
    assert.equal(events.at(-1)?.message, PROGRESS_READY);
    assert.ok(events.every(({ elapsedMs }, at) => elapsedMs >= (events[at - 1]?.elapsedMs ?? 0)));
  });
});

const withMaven = { skip: spawnSync('mvn', ['--version']).status !== 0 && 'needs Maven and Java' };
test('a jar from Maven is refused if its checksum differs from the listed one', withMaven, async () => {
  const path = 'io/perfmark/perfmark-api/0.27.0/perfmark-api-0.27.0.jar';
  const listed = parseJarList(readJarList('temporal-test-server')).find((jar) => jar.path === path);
  const context = {
    platform: thisPlatform(),
    signal: undefined,
    report: none,
    obtainDependency: async () => 'mvn',
    run: runCommand,
  };
  const refused = fetchJars([{ path, sha256: '0'.repeat(64) }], folder, context);
  const message = `Cannot use "${path}": its SHA-256 is ${listed?.sha256}, expected ${'0'.repeat(64)}`;
  await assert.rejects(refused, { name: 'ChecksumError', message });
});
