import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { envVariableForToolPath } from '../../toolchain/engine.ts';
import { OPTIONAL_TOOLS } from '../../toolchain/development/optional.ts';
import { obtainToolByName, obtainAllTools, getToolStatuses, TOOLS } from '../../toolchain/index.ts';
import type { GoPackage } from '../../toolchain/go-module.ts';
import { kubernetesTools } from '../../toolchain/kubernetes.ts';
import type { PrebuiltPackage } from '../../toolchain/release.ts';
import { runCommand } from '../../toolchain/run.ts';
import { TOOL_SUPPLIERS, type Tool } from '../../toolchain/tool.ts';
import { AS_ROOT } from '../as-root.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../domain/zone/spec/versions.ts';

const folder = join(import.meta.dirname, '../../toolchain');
const read = (...parts: string[]) => readFileSync(join(folder, ...parts), 'utf8');

const packagesOf = ({ source }: Tool) => (source.kind === 'packages' ? source.packages : []);
const tools: Tool[] = [...Object.values(TOOLS), ...Object.values(kubernetesTools('1.36.3'))];
const packages = new Set(tools.flatMap(packagesOf));
const downloadsOf = (tool: Tool, arch: string) =>
  (packagesOf(tool)[0] as PrebuiltPackage).downloads({ os: 'linux', arch });

for (const path of globSync('**/go/*', { cwd: folder })) {
  const name = basename(path);
  test(`the Go module of ${name} is pinned and verified`, () => {
    const built = [...packages].filter((one) => (one as GoPackage).goModule === name);
    assert.ok(built.length > 0, `no tool is built from go/${name}`);
    const sums = read(path, 'go.sum').trim().split('\n');
    assert.ok(sums.every((line) => /^\S+ v\S+ h1:[\w+/]{43}=$/.test(line)));
    for (const { name: tool, version } of built) {
      assert.ok(read(path, 'go.mod').includes(` v${version}`), `go.mod requires another ${tool}`);
      assert.ok(sums.some((line) => line.includes(` v${version} h1:`)));
    }
  });
}

test('Temporal and the other sandbox programs pin the same Go module versions, so each is compiled once', () => {
  const versions = (name: string) =>
    new Map(
      Array.from(
        read('go', name, 'go.mod').matchAll(/^\t(\S+) (v\S+)/gm),
        ([, module = '', version = '']) => [module, version],
      ),
    );
  const temporal = versions('temporal');
  const sandbox = versions('sandbox');
  const shared = [...temporal].filter(([name]) => sandbox.has(name));
  assert.ok(shared.length > 10);
  const others = shared.filter(([name, version]) => sandbox.get(name) !== version).map(([name]) => name);
  assert.deepEqual(others, ['github.com/olekukonko/tablewriter']);
});

for (const name of globSync('**/python/*', { cwd: folder })) {
  test(`every package in ${name} carries hashes`, () => {
    const requirements = read(name).replaceAll('\\\n', ' ').trim().split('\n');
    for (const line of requirements) assert.match(line, /^[\w.[\]-]+==\S+ .*--hash=sha256:[0-9a-f]{64}/);
  });
}

test('the jars of the test server are listed with their version', () => {
  const jars = JSON.parse(read('development/maven', 'temporal-test-server.json')) as {
    path: string;
    sha256: string;
  }[];
  const { version } = TOOLS['temporal-test-server'];
  assert.ok(jars.some(({ path }) => path.endsWith(`/temporal-test-server-${version}.jar`)));
  assert.ok(jars.every(({ sha256 }) => /^[0-9a-f]{64}$/.test(sha256)));
});

test('any Kubernetes version is downloaded from its official release and verified by checksum', () => {
  const names = [
    'kube-apiserver',
    'kube-controller-manager',
    'kube-proxy',
    'kube-scheduler',
    'kubectl',
    'kubelet',
  ];
  const downloads = downloadsOf(kubernetesTools('1.35.7').kubelet, 'arm64');
  assert.deepEqual(
    downloads.map(({ url }) => url).toSorted(),
    names.map((name) => `https://dl.k8s.io/release/v1.35.7/bin/linux/arm64/${name}`),
  );
  for (const { url, sha256 } of downloads) assert.deepEqual(sha256, { url: `${url}.sha256` });
});

test('a zone’s default tools have pinned checksums for both architectures', () => {
  for (const arch of ['amd64', 'arm64']) {
    for (const tool of [
      TOOLS.etcd,
      TOOLS.coredns,
      TOOLS['oauth2-proxy'],
      TOOLS.kubelet,
      kubernetesTools(DEFAULT_KUBERNETES_VERSION).kubelet,
    ]) {
      const downloads = downloadsOf(tool, arch);
      assert.ok(downloads.length > 0, tool.name);
      for (const { url, sha256 } of downloads) {
        assert.ok(url.includes(arch), url);
        assert.match(String(sha256), /^[0-9a-f]{64}$/, url);
      }
    }
  }
});

test("a tool's sources are in order of preference, and a long build is never the first", () => {
  for (const tool of tools) {
    const ranks = packagesOf(tool).map(({ from }) => TOOL_SUPPLIERS.indexOf(from));
    assert.deepEqual(
      ranks,
      ranks.toSorted((a, b) => a - b),
      tool.name,
    );
    const [first] = packagesOf(tool);
    const isLongBuild = first?.from === 'Go build' && first.seconds >= 60;
    assert.ok(!isLongBuild || OPTIONAL_TOOLS.some((name) => name === tool.name), tool.name);
  }
});

test('every tool has its own environment variable', () => {
  const variables = Object.keys(TOOLS).map((name) => envVariableForToolPath(name));
  assert.equal(new Set(variables).size, variables.length);
  assert.equal(envVariableForToolPath('kube-apiserver'), 'ZONEWRIGHT_KUBE_APISERVER');
  assert.equal(envVariableForToolPath('etcd-3.5'), 'ZONEWRIGHT_ETCD_3_5');
  for (const [key, tool] of Object.entries(TOOLS)) assert.equal(tool.name, key);
});

test('status() lists every tool and obtains none', async () => {
  const tools = await getToolStatuses();
  assert.deepEqual(
    tools.map(({ name }) => name),
    Object.keys(TOOLS),
  );
});

test(
  'containerd has the version that machines run, and unbound runs with its own libraries',
  AS_ROOT,
  async () => {
    const { containerd, unbound } = await obtainAllTools(['containerd', 'unbound']);
    const { version } = TOOLS.containerd;
    assert.ok((await runCommand(containerd, ['--version'])).includes(` ${version}`));
    assert.match(await runCommand(unbound, ['-V']), /^Version 1\.(1[7-9]|[2-9]\d)\./);
  },
);

test('the Node for images is the pinned version', async () => {
  assert.equal(await runCommand(await obtainToolByName('node'), ['--version']), `v${TOOLS.node.version}\n`);
});
