/** The built-in recipe: extending it, and choosing its architecture and its version of Kubernetes. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { packRecipe } from '../../planning/recipes/pack.ts';
import type { ImageTarget } from '../../planning/recipes/sources.ts';
import { testedKubernetesVersion } from '../../domain/recipe.ts';

const home = mkdtempSync(join(tmpdir(), 'zonewright-builtin-'));
after(() => rmSync(home, { recursive: true }));

function folderWith(files: Record<string, string>): string {
  const folder = mkdtempSync(join(home, 'recipe-'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

/** Stands in for each tool with a file that holds the requested name, architecture and version. */
async function resolveTool(name: string, image?: ImageTarget): Promise<string> {
  return join(folderWith({ tool: `${name} ${image?.architecture} ${image?.kubernetes}` }), 'tool');
}

async function unpacked(folder: string, kubernetes?: string) {
  const packed = await packRecipe(folder, {
    resolveTool,
    kubernetes,
    extras: ['monitoring'],
    cache: join(home, 'cache'),
  });
  const root = mkdtempSync(join(home, 'unpacked-'));
  execFileSync('tar', ['-xf', packed.archivePath, '-C', root]);
  return { ...packed, root, read: (path: string) => readFileSync(join(root, path), 'utf8') };
}

test('an extension that adds nothing is the built-in recipe', async () => {
  const extension = await unpacked(folderWith({ 'recipe.yaml': 'extends: builtin:zone' }));
  assert.equal(extension.digest, (await unpacked('builtin:zone')).digest);
});

test('an extension adds packages, files, units and tests, and replaces built-in ones', async () => {
  const recipe = `extends: builtin:zone
name: ours
packages: [jq, curl]
files:
  - { to: /etc/motd, path: text }
  - { to: /usr/local/bin/coredns, path: text }
  - { to: /usr/share/zonewright/monitoring/alerts.yml, path: text }
units: [{ path: kubelet.service }]
test: { commands: [{ run: jq --version }] }
`;
  const { recipe: merged, read } = await unpacked(
    folderWith({ 'recipe.yaml': recipe, text: 'ours', 'kubelet.service': 'ours' }),
  );
  const replaced = [
    'root/usr/local/bin/coredns',
    'root/usr/share/zonewright/monitoring/alerts.yml',
    'units/kubelet.service',
  ];
  for (const path of ['root/etc/motd', ...replaced]) assert.equal(read(path), 'ours', path);
  assert.match(read('root/usr/share/zonewright/monitoring/prometheus.yml'), /scrape_configs/);
  assert.match(read('units/etcd.service'), /ExecStart/);
  assert.equal(merged.name, 'ours');
  assert.deepEqual(
    merged.packages.filter((name) => ['jq', 'curl', 'haproxy'].includes(name)),
    ['curl', 'haproxy', 'jq'],
  );
  assert.deepEqual(
    [merged.test.commands[0]?.run, merged.test.commands.at(-1)?.run],
    ['etcd --version', 'jq --version'],
  );
});

test("an extension's install script runs after the built-in one, and not if that fails", async () => {
  const files = {
    'recipe.yaml': 'extends: builtin:zone\ninstall: own.sh',
    'own.sh': '#!/bin/sh\necho own\n',
  };
  const { root, read } = await unpacked(folderWith(files));
  assert.match(read('install.d/0'), /systemctl enable zonewright-join/);
  const installWith = (builtin: string) => {
    writeFileSync(join(root, 'install.d/0'), `#!/bin/sh\n${builtin}\n`);
    return execFileSync(join(root, 'install.sh'), { cwd: root, encoding: 'utf8' });
  };
  assert.equal(installWith('echo built-in'), 'built-in\nown\n');
  assert.throws(() => installWith('exit 3'), { status: 3, stdout: '' });
});

test("tools are resolved for the recipe's architecture, not the local one", async () => {
  for (const architecture of ['x86_64', 'arm64']) {
    const { read } = await unpacked(
      folderWith({ 'recipe.yaml': `extends: builtin:zone\narchitecture: ${architecture}` }),
    );
    assert.equal(read('root/usr/local/bin/node'), `node ${architecture} 1.36.3`);
    assert.equal(read('root/usr/local/lib/zonewright/agents'), `zonewright-agents ${architecture} 1.36.3`);
  }
});

test('a recipe that packs Node installs libatomic1, which Node needs in order to start', async () => {
  const own = 'name: own\narchitecture: x86_64\ninstanceType: t3.small';
  const withNode = `${own}\nfiles: [{ to: /bin/node, tool: node }]`;
  for (const [recipe, expected] of [
    [own, []],
    [`${withNode}\npackages: [jq]`, ['jq', 'libatomic1']],
    [`${withNode}\npackages: [libatomic1, jq]`, ['libatomic1', 'jq']],
  ]) {
    const { read } = await unpacked(folderWith({ 'recipe.yaml': recipe }));
    assert.deepEqual(JSON.parse(read('recipe.json')).packages, expected);
  }
});

test("the requested Kubernetes version overrides the recipe's, and the boot test expects it", async () => {
  const folder = folderWith({ 'recipe.yaml': 'extends: builtin:zone\nkubernetes: 1.35.2' });
  for (const [asked, version] of [
    [undefined, '1.35.2'],
    ['1.33.4', '1.33.4'],
  ] as const) {
    const { recipe, read } = await unpacked(folder, asked);
    assert.equal(read('root/usr/local/bin/kubelet'), `kubelet x86_64 ${version}`);
    assert.ok(read('recipe.json').includes(`"expect": "Kubernetes v${version}"`));
    assert.equal(testedKubernetesVersion(recipe), version.slice(0, 4));
  }
});

test('a recipe whose boot test expects another Kubernetes is refused before the bake', async () => {
  const folder = folderWith({
    'recipe.yaml': `name: zone
instanceType: m6i.large
files: [{ to: /usr/local/bin/kubelet, tool: kubelet }]
test: { commands: [{ run: kubelet --version, expect: Kubernetes v1.36 }] }`,
  });
  assert.equal(
    (await unpacked(folder, '1.36.3')).read('root/usr/local/bin/kubelet'),
    'kubelet x86_64 1.36.3',
  );
  await assert.rejects(
    unpacked(folder, '1.34.3'),
    /"v1\.36" — expected a test of the kubelet that expects v1\.34\.3/,
  );
});

test('only the built-in recipe can be extended', async () => {
  await assert.rejects(
    unpacked(folderWith({ 'recipe.yaml': 'extends: ../zone' })),
    /extends: "\.\.\/zone" — expected "builtin:zone"/,
  );
});
