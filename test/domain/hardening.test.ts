/** What the machines of a hardened zone are told, and what they do with it before their units start. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { apiServerConfigFiles } from '../../agents/configs/api-server.ts';
import { kubeletConfig } from '../../agents/configs/worker.ts';
import { hardenMachine } from '../../agents/join/hardening.ts';
import { systemdUnitsOf } from '../../agents/join/units.ts';
import { machineConfigSchema, type MachineConfig } from '../../domain/machine-config.ts';
import { takesZoneFlags } from '../../domain/machines/api-server.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import { initialZoneLayout } from '../../domain/zone/layout/layout.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { withKubernetesSettings } from '../../domain/zone/spec/new-zone-defaults.ts';
import { makeRoot, nodeFacts } from '../agents/machine-fixture.ts';
import { unitText } from '../agents/unit-files.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

function configOf(role: MachineRole, hardened: boolean | undefined): MachineConfig {
  const layout = initialZoneLayout(withKubernetesSettings(zoneSpec(), { hardened }), zoneFacts());
  const machine = layout.machines.find((one) => one.role === role) ?? assert.fail();
  return machineConfigSchema.parse(machineConfig(layout, machine));
}

const UNIT = unitText('kube-apiserver.service');
const OLD_UNIT = UNIT.replace('$ZW_API_SERVER_FLAGS', '');

test('machines of other zones get no key that older agents would refuse, and borders never do', () => {
  for (const role of ['director', 'worker', 'border'] as const)
    for (const hardened of [undefined, false, ...(role === 'border' ? [true] : [])])
      assert.doesNotMatch(JSON.stringify(configOf(role, hardened)), /hardened|auditLog|signIn/);
});

test('only a hardened director copies its audit log', () => {
  const copies = (hardened: boolean) =>
    systemdUnitsOf(configOf('director', hardened)).includes('zonewright-audit-log.service');
  assert.deepEqual([copies(true), copies(false)], [true, false]);
});

test('a recipe is supported only if its API server takes the flags and has none that conflict', () => {
  assert.equal(takesZoneFlags(UNIT), true);
  assert.equal(takesZoneFlags(OLD_UNIT), false);
  for (const flag of ['--oidc-issuer-url=https://id', '--anonymous-auth=false', '--audit-log-path=-'])
    assert.equal(takesZoneFlags(UNIT.replace('--profiling=false', flag)), false, flag);
});

test('a director does not join with an API server that would ignore the flags', async (t) => {
  const { files, remove } = makeRoot(configOf('director', true));
  t.after(remove);
  const join = (unit: string, hardened: boolean) =>
    hardenMachine({ files, readUnitCommand: async () => unit }, configOf('director', hardened));
  await join(UNIT, true);
  await join(OLD_UNIT, false);
  await assert.rejects(join(OLD_UNIT, true), /Cannot apply "kubernetes.hardened".*\$ZW_API_SERVER_FLAGS/);
});

test('a kubelet that protects the kernel settings finds them set, now and at the next boot', async (t) => {
  for (const hardened of [false, true]) {
    const config = configOf('worker', hardened);
    const { files, remove } = makeRoot(config);
    t.after(remove);
    files.write({ path: '/proc/sys/kernel/panic', text: '0\n' });
    await hardenMachine({ files }, config);
    const kubelet = parse(kubeletConfig(config, nodeFacts(), undefined).file.text) as Record<string, unknown>;
    const atBoot = files.read('/etc/sysctl.d/99-zonewright-kubelet.conf')?.includes('kernel/panic = 10\n');
    assert.deepEqual(
      [kubelet['protectKernelDefaults'], Number(files.read('/proc/sys/kernel/panic')), atBoot],
      hardened ? [true, 10, true] : [undefined, 0, undefined],
    );
  }
});

test('the authentication configuration has a version that the API server knows', () => {
  const { cluster } = configOf('director', true);
  const versionFor = (kubernetes: string) =>
    /config\.k8s\.io\/(\w+)/.exec(
      apiServerConfigFiles({ ...cluster, versions: { kubernetes } })[0]?.text ?? '',
    )?.[1];
  assert.deepEqual(['1.33.5', '1.34.0', '1.36.3'].map(versionFor), ['v1beta1', 'v1', 'v1']);
});
