/** How a machine's release is recognised, and which operations a zone's releases allow. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  assertZoneCanRun,
  findReleasesOfZone,
  type MachineVersionSources,
} from '../../connections/state/releases.ts';
import { RELEASE_TAG } from '../../domain/image/tags.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { isOlderRelease, PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { tooOldText } from '../../domain/zone/state/supported-machines.ts';
import { zoneManifestSchema, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';

const RELEASES = join(import.meta.dirname, '../fixtures/releases');
const EARLIER = readdirSync(RELEASES).filter((release) => isOlderRelease(release, ZONEWRIGHT_VERSION));
const TOO_OLD = '0.6.0';
const TYPES = Object.keys(operations).toSorted() as OperationType[];

const sample = (release: string, path: string): string => readFileSync(join(RELEASES, release, path), 'utf8');
const manifestOf = (release: string): ZoneManifest =>
  parseStoredJsonText(
    zoneManifestSchema,
    sample(release, 'stored/store/zones/zone03/manifest.json'),
    'the sample',
  );

/** Every image has the same tags, and every machine the same report. */
const sources = (tags?: Record<string, string>, report?: string): MachineVersionSources => ({
  imageTags: async (ids) => new Map(tags === undefined ? [] : ids.map((id) => [id, tags])),
  text: async () => report,
});

test('the previous release is the last one before this release', () => {
  assert.equal(EARLIER.toSorted((a, b) => (isOlderRelease(a, b) ? -1 : 1)).at(-1), PREVIOUS_RELEASE);
});

test('of the stored zones, only that of the previous release is supported, with and without its image', async () => {
  for (const release of EARLIER)
    for (const tags of [JSON.parse(sample(release, 'stored/image-tags.json')), undefined]) {
      const found = await findReleasesOfZone(manifestOf(release), sources(tags));
      assert.equal(tooOldText(found) === undefined, release === PREVIOUS_RELEASE, release);
      if (tags) assert.deepEqual([...new Set(found.machines.map((one) => one.release))], [release]);
    }
});

test('a machine with an untagged image counts as what it reports, and until then as the version that launched it', async () => {
  const borderWith = async (report?: string) => {
    const found = await findReleasesOfZone(manifestOf(PREVIOUS_RELEASE), sources({}, report), 'border');
    const [{ release, source }] = found.machines;
    return [release, source, tooOldText(found) === undefined];
  };
  const reportOf = (release: string) => JSON.stringify({ software: { release, agents: ['join'] } });
  assert.deepEqual(await borderWith(), [PREVIOUS_RELEASE, 'manifest', true]);
  assert.deepEqual(await borderWith(reportOf('0.100.0')), ['0.100.0', 'report', true]);
  assert.deepEqual(await borderWith(reportOf(TOO_OLD)), [TOO_OLD, 'report', false]);
  for (const report of ['{', '{"phase":"ready"}', reportOf('new')])
    assert.deepEqual(await borderWith(report), [null, 'report', false]);
});

test('the text for an upgrade names the machines, the image and the commands', () => {
  const machines = [
    { machine: 'border-0', role: 'border', imageId: 'ami-1', release: PREVIOUS_RELEASE },
    { machine: 'worker-0', role: 'worker', imageId: 'ami-2', release: TOO_OLD },
    { machine: 'worker-1', role: 'worker', imageId: null, release: null },
  ];
  assert.match(
    tooOldText({ zone: 'zone03', machines, imageId: 'ami-2', imageRelease: TOO_OLD }) ?? '',
    /zone03 has worker-0 \(0\.6\.0\), worker-1 \(unknown\), and the image ami-2 \(0\.6\.0\)\. With zonewright .*"zonewright migrate zone03".*--image"\. Remove each old host/,
  );
});

/** @param releases by machine, or `image` for the zone's image. All others are of this release. */
async function refusedWith(releases: Readonly<Record<string, string>>): Promise<OperationType[]> {
  const stored = manifestOf(PREVIOUS_RELEASE);
  const made = stored.made.map((entry) =>
    entry.kind === 'instance' ? { ...entry, plan: { imageId: entry.step.split('/')[1] } } : entry,
  );
  const tagged: MachineVersionSources = {
    imageTags: async (ids) =>
      new Map(ids.map((id) => [id, { [RELEASE_TAG]: releases[id] ?? ZONEWRIGHT_VERSION }])),
    text: async () => undefined,
  };
  const outcomes = await Promise.allSettled(
    TYPES.map((type) => assertZoneCanRun(type, { ...stored, imageId: 'image', made }, tagged)),
  );
  for (const outcome of outcomes)
    if (outcome.status === 'rejected')
      assert.match(outcome.reason.message, /Run "zonewright migrate zone03"/);
  return TYPES.filter((_, at) => outcomes[at]?.status === 'rejected');
}

const CHANGES = ['ApplyServices', 'LabelNode', 'RollingServiceUpdate', 'RotateKeys', 'UpgradeZone'];

test('a zone runs every operation once its borders are of this release', async () => {
  assert.deepEqual(await refusedWith({}), []);
  assert.deepEqual(await refusedWith({ 'director-0': PREVIOUS_RELEASE, 'worker-0': PREVIOUS_RELEASE }), []);
});

test('under a border of the previous release, a zone is backed up, scaled and repaired, but not changed', async () => {
  assert.deepEqual(
    await refusedWith({ 'border-0': PREVIOUS_RELEASE, image: PREVIOUS_RELEASE }),
    [...CHANGES, 'UpdateZone'].toSorted(),
  );
});

test('a director or worker node that is too old can be replaced, and stops all other changes', async () => {
  for (const machine of ['director-0', 'worker-1'])
    assert.deepEqual(
      await refusedWith({ [machine]: TOO_OLD }),
      [...CHANGES, 'MaintainEtcd', 'RestoreObjects'].toSorted(),
    );
});

test('a zone whose border or image is too old can still be backed up, migrated and destroyed', async () => {
  const needSupport = [
    'EtcdRestore',
    'MaintainEtcd',
    'NodeJoin',
    'NodeRemove',
    'NodeReplace',
    'RestoreObjects',
    'UpdateZone',
  ];
  for (const what of ['border-0', 'image'])
    assert.deepEqual(await refusedWith({ [what]: TOO_OLD }), [...CHANGES, ...needSupport].toSorted());
});
