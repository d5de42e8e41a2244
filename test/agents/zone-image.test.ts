/** Checks that the example recipe of the zone image matches what the join starts, writes and expects. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { systemdUnitsOf } from '../../agents/join/units.ts';
import { renderConfigFiles } from '../../agents/configs/index.ts';
import { kubeletConfig } from '../../agents/configs/worker.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { ENCRYPTION_CONFIG_PATH } from '../../domain/pki/secrets-encryption.ts';
import { authorityProfiles, SERVICE_ACCOUNT_KEY } from '../../domain/pki/authorities.ts';
import { MACHINE_ROLES, type MachineRole } from '../../domain/pki/facts.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { recipeSchema } from '../../domain/recipe.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { SOURCE_IMAGE_LINKS } from '../../sandbox/machines/source-image-files.ts';
import { BASE_PACKAGES } from '../../toolchain/base-root.ts';
import { TOOLS } from '../../toolchain/index.ts';
import { machineConfig, nodeFacts } from './machine-fixture.ts';
import { readVariables, UNIT_NAMES, unitCommand, unitText } from './unit-files.ts';

const FOLDER = join(import.meta.dirname, '../../examples/images/zone');
const recipe = recipeSchema.parse(parseYaml(readFileSync(join(FOLDER, 'recipe.yaml')), 'recipe.yaml'));

const filesOf = (role: MachineRole, read: (path: string) => string | undefined = () => undefined) => {
  const config = machineConfigSchema.parse(machineConfig(role));
  const facts = nodeFacts();
  const profiles = certificateProfiles({
    domain: config.domain,
    role,
    slot: 0,
    instanceId: facts.instanceId,
    privateIp: facts.privateIp,
    serviceCidr: config.cluster.serviceCidr,
  });
  return { files: renderConfigFiles({ config, facts, profiles, read }), profiles };
};

test('the recipe has every unit that a role starts, and every unit file is in the recipe', () => {
  for (const role of MACHINE_ROLES) {
    const started = systemdUnitsOf(machineConfigSchema.parse(machineConfig(role)));
    assert.deepEqual(
      started.filter((unit) => !UNIT_NAMES.includes(unit)),
      role === 'worker' ? ['containerd.service'] : [],
    );
  }
  const listed = recipe.units.map(({ path }) => basename(path));
  assert.deepEqual(listed.toSorted(), readdirSync(join(FOLDER, 'units')).toSorted());
});

test('the recipe uses only pinned tools', () => {
  const tools = recipe.files.flatMap(({ tool }) => (tool === undefined ? [] : [tool]));
  assert.deepEqual(
    tools.filter((tool) => !(tool in TOOLS)),
    ['zonewright-agents'],
  );
});

test('the sandbox’s source image has every package of the recipe, because its machines cannot reach a mirror', () => {
  const others = recipe.packages.filter((name) => !BASE_PACKAGES.includes(name));
  assert.deepEqual(others, ['e2fsprogs'], 'e2fsprogs is part of Debian’s base system');
});

test('the recipe installs every program that a unit runs', () => {
  const targets = recipe.files.map(({ to }) => to);
  for (const unit of UNIT_NAMES) {
    const programs = unitText(unit).match(/\/usr\/local\/[\w./-]+/g) ?? [];
    for (const program of programs) {
      assert.ok(
        targets.some((to) => program === to || program.startsWith(`${to}/`)),
        `${unit}: ${program}`,
      );
    }
  }
});

test('the join writes every file that its role’s units refer to', () => {
  for (const role of MACHINE_ROLES) {
    const { files, profiles } = filesOf(role);
    const written = new Set([
      ...files.map(({ path }) => path),
      ...profiles.flatMap(({ path }) => [`${path}.crt`, `${path}.key`]),
      ...authorityProfiles('x').map(({ path }) => path),
      ...(role === 'director' ? ['.key', '.pub'].map((ending) => SERVICE_ACCOUNT_KEY.path + ending) : []),
      ...(role === 'director' ? [ENCRYPTION_CONFIG_PATH] : []),
    ]);
    const environment = files.filter(({ path }) => path.endsWith('.env')).map(({ text }) => text);
    for (const unit of systemdUnitsOf(machineConfigSchema.parse(machineConfig(role)))) {
      if (unit === 'containerd.service') continue;
      const words = unitCommand(unit, readVariables(...environment));
      const named = words.flatMap(
        (word) => /(\/etc\/(?:kubernetes|etcd|zonewright)\/\S+)$/.exec(word)?.[1] ?? [],
      );
      const isWritten = (path: string) =>
        written.has(path) || [...written].some((file) => file.startsWith(`${path}/`));
      for (const path of named) assert.ok(isWritten(path), `${unit}: ${path}`);
    }
  }
});

test('systemd finds nothing wrong with the units', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-units-'));
  try {
    for (const unit of UNIT_NAMES) {
      // The programs and users exist only in the image, so check only the syntax.
      const text = unitText(unit)
        .replaceAll(/^(Exec\w+=)\/usr\/local\/\S+/gm, '$1/bin/true')
        .replaceAll(/^User=.*\n/gm, '');
      writeFileSync(join(folder, unit), text);
    }
    const { stderr, status } = spawnSync(
      'systemd-analyze',
      ['verify', '--man=no', ...UNIT_NAMES.map((unit) => join(folder, unit))],
      {
        encoding: 'utf8',
      },
    );
    const complaints = stderr.split('\n').filter((line) => line.includes(folder));
    assert.deepEqual([status === null, complaints], [false, []]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('long-running units restart after a failure without a start limit', () => {
  for (const unit of UNIT_NAMES.filter((each) => each !== 'zonewright-pods.service')) {
    assert.match(unitText(unit), /^Restart=(always|on-failure)$/m, unit);
    assert.match(unitText(unit), /^StartLimitIntervalSec=0$/m, unit);
  }
});

test('the API server closes its watches on shutdown instead of waiting a minute for them', () => {
  assert.match(unitText('kube-apiserver.service'), /--shutdown-watch-termination-grace-period=\ds/);
});

test('only root and the zone’s Temporal worker can read the instance credentials', () => {
  for (const unit of UNIT_NAMES) {
    const user = /^User=(.*)$/m.exec(unitText(unit))?.[1] ?? 'root';
    const isDenied = /^IPAddressDeny=169\.254\.169\.254$/m.test(unitText(unit));
    assert.equal(isDenied, !['root', 'zonewright'].includes(user), unit);
  }
});

test('settings from the source image override kubelet and containerd defaults key by key', () => {
  const profile: Record<string, string> = {
    '/etc/zonewright/profile.d/kubelet.yaml':
      'cgroupDriver: cgroupfs\nauthentication: {anonymous: {enabled: true}}\n',
    '/etc/zonewright/profile.d/containerd.toml':
      '[plugins."io.containerd.grpc.v1.cri"]\n  disable_cgroup = true\n',
  };
  const text = (path: string, read?: (path: string) => string | undefined): string =>
    filesOf('worker', read).files.find((file) => file.path === path)?.text ?? '';
  const read = (path: string) => profile[path];
  assert.match(text('/etc/kubernetes/kubelet.yaml'), /cgroupDriver: systemd/);
  assert.match(text('/etc/containerd/config.toml'), /SystemdCgroup = true/);
  const kubelet = text('/etc/kubernetes/kubelet.yaml', read);
  assert.match(kubelet, /cgroupDriver: cgroupfs/);
  assert.match(kubelet, /anonymous:\n\s+enabled: true[\s\S]*webhook:\n\s+enabled: true/);
  const containerd = text('/etc/containerd/config.toml', read);
  assert.match(containerd, /sandbox_image = "zonewright\.dev\/pause:1"\ndisable_cgroup = true/);
  assert.match(containerd, /SystemdCgroup = false/);
});

test('the image loads its kernel modules, and the sandbox masks the image’s sysctl limits', () => {
  const text = (name: string): string => readFileSync(join(FOLDER, 'files', name), 'utf8');
  assert.deepEqual(
    text('modules.conf').match(/^\w+$/gm),
    ['overlay', 'br_netfilter', 'nf_conntrack'],
    'without nf_conntrack, kube-proxy crashes at every boot',
  );
  const limits = recipe.files.find(({ path }) => path === 'files/limits.conf')?.to ?? '';
  assert.equal(SOURCE_IMAGE_LINKS[`etc/sysctl.d/${basename(limits)}`], '/dev/null');
  assert.ok(limits.startsWith('/usr/lib/sysctl.d/'), 'a file of the same name in /etc overrides it');
});

test('a node registers with the joining taint, its provider id and its availability zone', () => {
  const { files } = filesOf('worker');
  const kubelet = files.find(({ path }) => path.endsWith('kubelet.yaml'))?.text ?? '';
  assert.match(kubelet, /registerWithTaints:\n\s+- key: zonewright\.dev\/joining\n\s+effect: NoSchedule/);
  assert.match(kubelet, /providerID: aws:\/\/\/us-west-2a\/i-0123456789abcdef0/);
  const variables = readVariables(
    ...files.filter(({ path }) => path.endsWith('.env')).map(({ text }) => text),
  );
  const labels = unitCommand('kubelet.service', variables).find((word) => word.startsWith('--node-labels='));
  assert.match(labels ?? '', /topology\.kubernetes\.io\/zone=us-west-2a/);
});

test('only kubelet versions that support it get the image pull verification policy', () => {
  const config = machineConfigSchema.parse(machineConfig('worker'));
  const hasPolicy = (kubernetes: string) => {
    const cluster = { ...config.cluster, versions: { kubernetes } };
    return kubeletConfig({ ...config, cluster }, nodeFacts(), undefined).file.text.includes('NeverVerify');
  };
  assert.deepEqual(['1.33.4', '1.34.3', '1.35.0', '1.36.3'].filter(hasPolicy), ['1.35.0', '1.36.3']);
});

test('worker nodes and borders reach the API server through their local proxy', () => {
  for (const role of ['worker', 'border'] as const) {
    const { files } = filesOf(role);
    const proxy = files.find(({ path }) => path === '/etc/zonewright/api-proxy.cfg')?.text ?? '';
    for (const [slot, address] of ['172.16.0.70', '172.16.0.134', '172.16.0.198'].entries())
      assert.match(
        proxy,
        new RegExp(
          `^  server director-${slot} ${address}:6443 check-sni director-${slot}\\.zone\\.local$`,
          'm',
        ),
      );
    const kubeconfigs = files.filter(({ path }) => path.endsWith('.kubeconfig'));
    assert.ok(kubeconfigs.length > 0);
    for (const { text } of kubeconfigs) assert.match(text, /server: https:\/\/127\.0\.0\.1:6443$/m);
  }
});
