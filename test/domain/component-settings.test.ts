/** Extra kubelet and API server settings, from the zone file to a machine's files, and what a kubelet reserves. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { apiServerFlags } from '../../agents/configs/api-server.ts';
import { reservedResources } from '../../domain/machines/reserved-resources.ts';
import { kubeletConfig } from '../../agents/configs/worker.ts';
import { recipeHardeningProblem } from '../../domain/image/hardening-support.ts';
import { parseMachineConfig } from '../../domain/machine-config.ts';
import { refuseNewerFormat } from '../../domain/store/formats.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { nodeFacts } from '../agents/machine-fixture.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';
import { specChangeLines } from '../../planning/updates/update-settings-text.ts';

const specWith = (more: object) => zoneSpec({ kubernetes: { ...zoneSpec().kubernetes, ...more } });
const planWith = (more: object) => planZone(specWith(more), zoneFacts(), nodeUserData);

function configOf(role: string, more: object) {
  const { plan } = planWith(more).steps.find(({ step }) => step === `machines/${role}-0/instance`)!;
  return parseMachineConfig(parse((plan as { userData: string }).userData).write_files[0].content);
}
const kubeletOf = (more: object, profile?: string) =>
  parse(kubeletConfig(configOf('worker', more), nodeFacts(), profile).file.text);

test('the reservation grows with the cores and the pod limit, up to a quarter of the memory', () => {
  assert.deepEqual(reservedResources({ memoryMib: 3_860, cores: 2 }, undefined), {
    cpu: '100m',
    memory: '960Mi',
  });
  const large = { memoryMib: 63_000, cores: 16 };
  assert.deepEqual(reservedResources(large, undefined), { cpu: '240m', memory: '1612Mi' });
  assert.equal(reservedResources(large, 250).memory, '3012Mi');
  assert.match(kubeletOf({}).kubeReserved.memory, /^[1-9]\d+Mi$/);
});

test('kubelet settings override the defaults and the image’s profile key by key', () => {
  const kubelet = {
    maxPods: 60,
    kubeReserved: { memory: '1Gi' },
    featureGates: { ImageVolume: true },
    evictionHard: { 'memory.available': '5%' },
  };
  const written = kubeletOf({ kubelet }, '{ maxPods: 30, featureGates: { MemoryQoS: true } }');
  assert.deepEqual(written.kubeReserved, { cpu: kubeletOf({}).kubeReserved.cpu, memory: '1Gi' });
  assert.deepEqual(written.featureGates, { MemoryQoS: true, ImageVolume: true });
  assert.deepEqual([written.maxPods, written.mergeDefaultEvictionSettings], [60, true]);
});

test('API server settings become flags, and need a unit that takes them', () => {
  const apiServer = { v: 2, profiling: true, 'feature-gates': ['One=true', 'Two=false'] };
  assert.deepEqual(apiServerFlags(configOf('director', { apiServer }).cluster), [
    '--feature-gates=One=true,Two=false',
    '--profiling=true',
    '--v=2',
  ]);
  assert.match(recipeHardeningProblem(specWith({ apiServer }), false) ?? '', /"kubernetes.apiServer"/);
});

test('what zonewright sets is refused, except for defaults that nothing depends on', () => {
  const open = (key: string, names: string[]) =>
    [...new Set(names)].filter((name) => {
      try {
        return specWith({ [key]: { [name]: null } });
      } catch (error) {
        return !String(error).includes('zonewright depends on');
      }
    });
  assert.deepEqual(open('kubelet', Object.keys(kubeletOf({ hardened: true }))), [
    'kubeReserved',
    'seccompDefault',
    'podPidsLimit',
    'imageGCHighThresholdPercent',
    'imageGCLowThresholdPercent',
  ]);
  const unit = readFileSync(
    join(import.meta.dirname, '../../examples/images/zone/units/kube-apiserver.service'),
    'utf8',
  );
  const command = unit + apiServerFlags(configOf('director', { hardened: true }).cluster).join(' ');
  assert.deepEqual(open('apiServer', command.match(/(?<=--)[\w-]+/g) ?? []), [
    'enable-admission-plugins',
    'profiling',
  ]);
});

for (const [key, settings, expected] of [
  ['kubelet', { maxPod: 60 }, /did you mean "maxPods"/],
  ['kubelet', { maxPods: 300 }, /from 4 to 250/],
  ['kubelet', { kubeReserved: { memory: '1GB' } }, /amounts of cpu, memory/],
  ['kubelet', { evictionHard: { memory: '1Gi' } }, /by eviction signal/],
  ['kubelet', { evictionSoft: { 'memory.available': '1Gi' } }, /a duration for each signal/],
  ['kubelet', { imageGCHighThresholdPercent: 70 }, /their defaults are 80 and 85/],
  ['apiServer', { '--event-ttl': '1h' }, /without leading dashes/],
  ['apiServer', { 'event-ttl': '1d' }, /a duration in hours/],
  ['apiServer', { vmodule: 'a=1 b=2' }, /letters, digits/],
  ['apiServer', { 'feature-gates': 'ImageVolume=true,AllBeta=false' }, /do not turn off/],
  ['apiServer', { 'feature-gates': { ImageVolume: true } }, /such as "ImageVolume=true"/],
  ['apiServer', { 'runtime-config': ['apps/v1=false'] }, /turn APIs on/],
  ['apiServer', { 'enable-admission-plugins': 'AlwaysPullImages' }, /any of /],
  ['apiServer', { 'disable-admission-plugins': ['ValidatingAdmissionPolicy'] }, /any of /],
  ['apiServer', { 'service-node-port-range': '80-32767' }, /within 20000-65535/],
] as const)
  test(`${key}: ${JSON.stringify(settings)} is refused`, () =>
    assert.throws(() => specWith({ [key]: settings }), expected));

test('a change replaces only the machines that it concerns', () => {
  const replaced = (stored: object, wanted: object): string => {
    const { manifest = assert.fail() } = activeZone(specWith(stored));
    const { moves } = planUpdate(
      manifest,
      { spec: specWith(wanted), imageId: manifest.imageId },
      nodeUserData,
    );
    return [...new Set(moves.flatMap(({ remove }) => remove?.role ?? []))].join();
  };
  assert.equal(replaced({}, { kubelet: { maxPods: 60 } }), 'worker');
  assert.equal(replaced({ kubelet: { maxPods: 60 } }, {}), 'worker');
  assert.equal(replaced({ apiServer: { v: 1 } }, { apiServer: { v: 2 } }), 'director');
  assert.equal(replaced({}, { kubelet: {}, apiServer: {} }), '');
});

test('a plan shows the old and the new value of each setting', () => {
  const before = specWith({ kubelet: { maxPods: 60, podsPerCore: 10 } });
  const after = specWith({
    kubelet: { maxPods: 80, podsPerCore: 10 },
    apiServer: { 'feature-gates': 'ImageVolume=true' },
  });
  assert.deepEqual(
    specChangeLines(before, { ...after, alerts: [{ webhook: 'https://example.com/secret' }] }),
    [
      'kubernetes.kubelet.maxPods: 60 → 80',
      'kubernetes.apiServer.feature-gates: (not set) → "ImageVolume=true"',
    ],
  );
});

test('the order of settings does not change the plan', () => {
  assert.equal(
    planWith({ apiServer: { v: 1, profiling: true } }).hash,
    planWith({ apiServer: { profiling: true, v: 1 } }).hash,
  );
});

test('an agent that reads only format 1 refuses the settings instead of ignoring them', () => {
  const more = { kubelet: { maxPods: 60 } };
  assert.throws(() => refuseNewerFormat(configOf('worker', more), 'machine.json'), /upgrade zonewright/);
  assert.equal(configOf('director', more).format, undefined);
});

test('images are collected before evictions begin at 85%, unless a threshold is set', () => {
  assert.ok(kubeletOf({}).imageGCHighThresholdPercent < 85);
  assert.equal(kubeletOf({}, 'imageGCLowThresholdPercent: 75').imageGCHighThresholdPercent, undefined);
});
