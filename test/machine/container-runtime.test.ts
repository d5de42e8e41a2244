/** The script that installs the official container runtime, with a local server in place of the download sites. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';

const FILES = join(import.meta.dirname, '../../examples/images/zone/files');
const home = mkdtempSync(join(tmpdir(), 'zonewright-runtime-'));
const requested: string[] = [];
const releases = new Map<string, Buffer>();
const server = createServer(({ url = '' }, response) => {
  requested.push(url);
  response.end(releases.get(url));
});

before(async () => {
  mkdirSync(join(home, 'bin'));
  writeFileSync(join(home, 'bin/containerd'), 'official');
  const archive = execFileSync('tar', ['-cz', '-C', home, 'bin/containerd']);
  releases.set('/containerd.tar.gz', archive).set('/runc', Buffer.from('official'));
  writeFileSync(join(home, 'bin/dpkg'), '#!/bin/sh\necho arm64\n', { mode: 0o755 });
  await once(server.listen(0, '127.0.0.1'), 'listening');
});
after(() => {
  server.close();
  rmSync(home, { recursive: true });
});

const DESTINATIONS = { '/containerd.tar.gz': '/usr', '/runc': '/usr/sbin/runc' };
const PROGRAMS = ['usr/bin/containerd', 'usr/sbin/runc'];
let count = 0;

/** Runs the script on a new root folder, and returns its exit code and the contents of the installed programs. */
async function installed({ sha256, profile }: { sha256?: string; profile?: string } = {}) {
  const root = join(home, `root${(count += 1)}`);
  const put = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  for (const path of PROGRAMS) put(path, "Debian's");
  if (profile !== undefined) put('etc/zonewright/profile.d/container-runtime', profile);
  const { port } = server.address() as AddressInfo;
  const lines = Object.entries(DESTINATIONS).flatMap(([path, to]) => {
    const digest = sha256 ?? createHash('sha256').update(releases.get(path)!).digest('hex');
    return ['amd64', 'arm64'].map(
      (architecture) =>
        `${architecture} ${digest} http://127.0.0.1:${port}${path}${architecture === 'arm64' ? '' : '?other'} ${to}`,
    );
  });
  const list = join(root, 'list.txt');
  writeFileSync(list, `# a comment\n${lines.join('\n')}\n`);
  requested.length = 0;
  const env = { PATH: `${join(home, 'bin')}:${process.env['PATH']}` };
  const child = spawn('sh', [join(FILES, 'container-runtime'), list, root], { env, stdio: 'ignore' });
  const [code] = (await once(child, 'exit')) as [number];
  return { code, programs: PROGRAMS.map((path) => readFileSync(join(root, path), 'utf8')) };
}

test("the official runtime for the machine's architecture replaces Debian's", async () => {
  assert.deepEqual(await installed(), { code: 0, programs: ['official', 'official'] });
  assert.deepEqual(requested, Object.keys(DESTINATIONS));
});

test('a download with the wrong checksum is not installed and fails the bake', async () => {
  const { code, programs } = await installed({ sha256: '0'.repeat(64) });
  assert.notEqual(code, 0);
  assert.deepEqual(programs, ["Debian's", "Debian's"]);
});

test("nothing is downloaded if the image's profile selects Debian's runtime", async () => {
  assert.deepEqual(await installed({ profile: 'debian\n' }), { code: 0, programs: ["Debian's", "Debian's"] });
  assert.deepEqual(requested, []);
});

test('containerd 2, runc and the CNI plugins are pinned for both architectures', () => {
  const lines = readFileSync(join(FILES, 'container-runtime.txt'), 'utf8').trim().split('\n').slice(1);
  const of = (architecture: string) =>
    lines
      .filter((line) => line.startsWith(`${architecture} `))
      .map((line) => {
        assert.match(line, /^\w+ [0-9a-f]{64} https:\/\/github\.com\/\S+ \/usr\S*$/);
        return line.split(' ').slice(2).join(' ').replaceAll(architecture, '');
      });
  assert.deepEqual(of('amd64'), of('arm64'));
  assert.match(of('amd64').join('\n'), /\/containerd-2\.\d+\.\d+-[\s\S]*\/runc\.[\s\S]*\/cni-plugins-/);
});
