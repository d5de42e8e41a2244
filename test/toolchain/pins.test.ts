import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { environmentVariable } from '../../toolchain/engine.ts';
import { obtain, obtainAll, status, TOOLS } from '../../toolchain/index.ts';
import { runCommand } from '../../toolchain/run.ts';
import type { Tool } from '../../toolchain/tool.ts';

const folder = join(import.meta.dirname, '../../toolchain');
const read = (...parts: string[]) => readFileSync(join(folder, ...parts), 'utf8');

const parcels = new Set(
  Object.values(TOOLS).flatMap(({ source }: Tool) => (source.kind === 'parcel' ? [source.parcel] : [])),
);

for (const name of readdirSync(join(folder, 'go'))) {
  test(`the Go module of ${name} is pinned and verified`, () => {
    const built = [...parcels].filter(({ goModule }) => goModule === name);
    assert.ok(built.length > 0, `no tool is made from go/${name}`);
    const sums = read('go', name, 'go.sum').trim().split('\n');
    assert.ok(sums.every((line) => /^\S+ v\S+ h1:[\w+/]{43}=$/.test(line)));
    for (const { name: tool, version } of built) {
      assert.ok(read('go', name, 'go.mod').includes(` v${version}`), `go.mod requires another ${tool}`);
      assert.ok(sums.some((line) => line.includes(` v${version} h1:`)));
    }
  });
}

test('what Temporal shares with the other programs of a sandbox is compiled once', () => {
  const versions = (name: string) =>
    new Map(
      Array.from(
        read('go', name, 'go.mod').matchAll(/^\t(\S+) (v\S+)/gm),
        ([, module = '', version = '']) => [module, version],
      ),
    );
  const [temporal, sandbox] = [versions('temporal'), versions('sandbox')];
  const shared = [...temporal].filter(([name]) => sandbox.has(name));
  assert.ok(shared.length > 10);
  const others = shared.filter(([name, version]) => sandbox.get(name) !== version).map(([name]) => name);
  assert.deepEqual(others, ['github.com/olekukonko/tablewriter']);
});

for (const name of readdirSync(join(folder, 'python'))) {
  test(`every package in ${name} carries hashes`, () => {
    const requirements = read('python', name).replaceAll('\\\n', ' ').trim().split('\n');
    for (const line of requirements) assert.match(line, /^[\w.[\]-]+==\S+ .*--hash=sha256:[0-9a-f]{64}/);
  });
}

test('the jars of the test server are listed with their version', () => {
  const jars = JSON.parse(read('maven', 'temporal-test-server.json')) as { path: string; sha256: string }[];
  const { version } = TOOLS['temporal-test-server'];
  assert.ok(jars.some(({ path }) => path.endsWith(`/temporal-test-server-${version}.jar`)));
  assert.ok(jars.every(({ sha256 }) => /^[0-9a-f]{64}$/.test(sha256)));
});

test('Kubernetes is taken from its official release where that can be reached', () => {
  const { source, version } = TOOLS.kubelet;
  assert.ok(source.kind === 'parcel');
  const { downloads } = source.parcel;
  const folder = `https://dl.k8s.io/release/v${version}/bin/linux/${process.arch === 'x64' ? 'amd64' : 'arm64'}`;
  const binaries = ['apiserver', 'controller-manager', 'proxy', 'scheduler'].map((name) => `kube-${name}`);
  assert.deepEqual(
    downloads.map(({ url }) => url).toSorted(),
    [...binaries, 'kubectl', 'kubelet'].map((name) => `${folder}/${name}`),
  );
  assert.ok(downloads.every(({ sha256 }) => /^[0-9a-f]{64}$/.test(sha256)));
});

test('whatever a zone runs is pinned for both architectures', async (t) => {
  const { arch } = process;
  t.after(() => Object.defineProperty(process, 'arch', { value: arch }));
  for (const [other, name] of Object.entries({ x64: 'amd64', arm64: 'arm64' })) {
    Object.defineProperty(process, 'arch', { value: other });
    for (const tool of ['etcd', 'kubernetes']) {
      const module = (await import(`${join(folder, tool)}.ts?${other}`)) as Record<string, Tool>;
      for (const { source } of Object.values(module)) {
        assert.ok(source.kind === 'parcel');
        const { downloads } = source.parcel;
        assert.ok(
          downloads.length > 0 && downloads.every(({ url }) => url.includes(name)),
          `${tool}, ${name}`,
        );
      }
    }
  }
});

test('what takes long to build is taken from its official release where that can be reached', () => {
  for (const { name, seconds, goModule, downloads } of parcels) {
    // Nobody waits for what a bench alone compares with, or the gate alone runs.
    if (seconds < 60 || process.arch !== 'x64' || ['argo-rollouts', 'add-ons'].includes(name)) continue;
    assert.equal(downloads.length > 0, goModule !== undefined, name);
  }
});

test('every tool has its own environment variable and a command that installs it', () => {
  const variables = Object.keys(TOOLS).map(environmentVariable);
  assert.equal(new Set(variables).size, variables.length);
  assert.equal(environmentVariable('kube-apiserver'), 'ZONEWRIGHT_KUBE_APISERVER');
  for (const [key, tool] of Object.entries(TOOLS)) {
    assert.equal(tool.name, key);
    assert.match(
      tool.install,
      /^(apt-get install|curl -f|git clone|go install|mmdebstrap|npm ci|python3 -m venv)/,
    );
  }
});

test('status() lists every tool and obtains none', async () => {
  const tools = await status();
  assert.deepEqual(
    tools.map(({ name }) => name),
    Object.keys(TOOLS),
  );
});

test('containerd is the one that machines run, and unbound runs with libraries of its own', async () => {
  const { containerd, unbound } = await obtainAll(['containerd', 'unbound']);
  const { version } = TOOLS.containerd;
  assert.ok((await runCommand(containerd, ['--version'])).includes(` ${version}`));
  assert.match(await runCommand(unbound, ['-V']), /^Version 1\.(1[7-9]|[2-9]\d)\./);
});

test('obtain() finds the Node that runs this, also by its variable', async () => {
  assert.match(await obtain('node'), /\/node$/);
  assert.deepEqual(await obtainAll(['node']), { node: await obtain('node') });
});
