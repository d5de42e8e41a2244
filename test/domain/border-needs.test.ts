/** Which activities borders serve, which ones operations need, and how a machine's release is recognised. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { operations, type OperationType } from '../../domain/operations.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { activitiesServedByBorder } from '../../domain/zone/state/border-activities.ts';
import { BORDER_REQUIREMENTS } from '../../domain/zone/state/border-needs.ts';
import { zoneManifestSchema, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import {
  findZonewrightVersionsOfMachines,
  type MachineVersionSources,
  assertBordersCanRunOperation,
} from '../../connections/state/releases.ts';
import type { Tags } from '../../domain/zone/state/releases.ts';
import { isDeclared } from '../workflows/decisions/declared.ts';
import { borderActivityLines } from '../releases/surface.ts';

const ROOT = join(import.meta.dirname, '../..');
const TYPES = Object.keys(operations) as OperationType[];

const sample = (release: string, path: string): string =>
  readFileSync(join(ROOT, 'test/fixtures/releases', release, path), 'utf8');
const manifestOf = (release: string): ZoneManifest =>
  parseStoredJsonText(
    zoneManifestSchema,
    sample(release, 'stored/store/zones/zone03/manifest.json'),
    'the sample',
  );
const tagsOf = (release: string): Tags => JSON.parse(sample(release, 'stored/image-tags.json')) as Tags;

/** Returns these tags for every image, and this report for every machine. */
const sources = (tags?: Tags, report?: string): MachineVersionSources => ({
  imageTags: async (ids) => new Map(tags === undefined ? [] : ids.map((id) => [id, tags])),
  text: async () => report,
});

test('the table has the activities that the borders of each release really serve', async () => {
  for (const path of globSync('*/border-activities.txt', { cwd: join(ROOT, 'test/fixtures/releases') })) {
    const [release = '', file = ''] = path.split('/');
    assert.deepEqual(
      activitiesServedByBorder(release),
      sample(release, file).trim().split('\n').toSorted(),
      release,
    );
  }
  assert.deepEqual(
    activitiesServedByBorder(ZONEWRIGHT_VERSION),
    (await borderActivityLines(ROOT)).toSorted(),
  );
});

const TYPES_OF_0_2 = TYPES.filter((type) => sample('0.2.0', 'workflows.txt').includes(`workflow ${type}\n`));

test('no operation of 0.2.0 needs more than a border of 0.2.0 serves', () => {
  const needed = TYPES_OF_0_2.flatMap((type) => BORDER_REQUIREMENTS[type]?.activities ?? []);
  const served = activitiesServedByBorder('0.2.0');
  assert.deepEqual(
    needed.filter((name) => !served.includes(name)),
    [],
  );
});

interface RecordedEvent {
  readonly workflowExecutionStartedEventAttributes?: {
    readonly workflowType: { readonly name: OperationType };
    readonly input: { readonly payloads: readonly { readonly data: string }[] };
  };
  readonly activityTaskScheduledEventAttributes?: {
    readonly activityType: { readonly name: string };
    readonly taskQueue: { readonly name: string };
  };
}

test('operations declare what their recorded histories schedule on the border', () => {
  const scheduled = globSync('test/fixtures/histories/*/*.json', { cwd: ROOT }).flatMap((file) => {
    const { events } = JSON.parse(readFileSync(join(ROOT, file), 'utf8')) as { events: RecordedEvent[] };
    const started = events[0]?.workflowExecutionStartedEventAttributes;
    if (started === undefined || !TYPES.includes(started.workflowType.name)) return [];
    const input = Buffer.from(started.input.payloads[0]?.data ?? '', 'base64').toString();
    const { zone = '', machine } = JSON.parse(input) as { zone?: string; machine?: string };
    return events.flatMap(({ activityTaskScheduledEventAttributes: activity }) =>
      activity?.taskQueue.name === zoneQueue(zone)
        ? [{ type: started.workflowType.name, machine, activity: activity.activityType.name }]
        : [],
    );
  });
  assert.ok(scheduled.some(({ activity }) => activity === 'restored.add'));
  assert.deepEqual(
    scheduled.filter((each) => !isDeclared(each, each.activity)),
    [],
  );
});

for (const release of ['0.1.0', '0.2.0']) {
  test(`machines of ${release} are recognised by their image, and by the manifest once the image is gone`, async () => {
    for (const [tags, source] of [
      [tagsOf(release), 'image'],
      [undefined, 'manifest'],
    ] as const) {
      const found = await findZonewrightVersionsOfMachines(manifestOf(release), sources(tags));
      assert.deepEqual(
        found.map((each) => [each.machine, each.release, each.source]),
        ['border-0', 'director-0', 'worker-0', 'worker-1'].map((machine) => [machine, release, source]),
      );
      assert.deepEqual(
        found.map(({ activities }) => activities),
        [activitiesServedByBorder(release), null, null, null],
      );
    }
  });
}

test("a border's report takes precedence over its image tags; a malformed report is ignored", async () => {
  const tags = { ...tagsOf('0.2.0'), 'zonewright:release': '0.3.0' };
  const software = { release: '0.10.0', agents: ['join'], activities: ['etcd.snapshot'] };
  const borderWith = async (report: string) =>
    (await findZonewrightVersionsOfMachines(manifestOf('0.2.0'), sources(tags, report), 'border'))[0];
  assert.partialDeepStrictEqual(await borderWith(JSON.stringify({ software })), {
    ...software,
    source: 'report',
  });
  for (const report of ['{', '{}', '{"software":{"release":"new","agents":[]}}'])
    assert.partialDeepStrictEqual(await borderWith(report), { release: '0.3.0', source: 'image' });
});

async function allowedOn(release: string, machine: string, tags = tagsOf(release)): Promise<string[]> {
  const manifest = manifestOf(release);
  const borders = () => findZonewrightVersionsOfMachines(manifest, sources(tags), 'border');
  const outcomes = await Promise.allSettled(
    TYPES.map((type) => assertBordersCanRunOperation(manifest, { type, machine }, borders)),
  );
  return TYPES.filter((_, at) => outcomes[at]?.status === 'fulfilled');
}

test('a border of 0.2.0 serves every operation of 0.2.0, and is too old to restore objects', async () => {
  const allowed = await allowedOn('0.2.0', 'worker-0');
  assert.deepEqual(
    allowed.filter((type) => TYPES_OF_0_2.includes(type)),
    TYPES_OF_0_2,
  );
  assert.ok(allowed.includes('EtcdRestore') && !allowed.includes('RestoreObjects'));
});

test('a zone of 0.1.0 can be backed up, destroyed and given a new border, but not changed through the old one', async () => {
  const allowed = await allowedOn('0.1.0', 'worker-0');
  for (const type of ['EtcdBackupRestore', 'ProveBackup', 'DestroyZone', 'UpgradeZone', 'MigrateZone'])
    assert.ok(allowed.includes(type), type);
  for (const type of [
    'RollingServiceUpdate',
    'ApplyServices',
    'EtcdRestore',
    'NodeJoin',
    'NodeRemove',
    'NodeReplace',
  ])
    assert.ok(!allowed.includes(type), type);
  assert.ok((await allowedOn('0.1.0', 'border-0')).includes('NodeReplace'));
});

test("a border's release comes from its own image, not from the zone's", async () => {
  const manifest = manifestOf('0.1.0');
  const made = manifest.made.map((entry) =>
    entry.step === 'machines/border-0/instance'
      ? { ...entry, plan: { ...(entry.plan as object), imageId: 'ami-new' } }
      : entry,
  );
  const images = new Map([
    [manifest.imageId, tagsOf('0.1.0')],
    ['ami-new', { 'zonewright:release': ZONEWRIGHT_VERSION }],
  ]);
  const mixed = { ...sources(), imageTags: async () => images };
  const found = await findZonewrightVersionsOfMachines({ made }, mixed);
  assert.deepEqual(
    found.map(({ release }) => release),
    [ZONEWRIGHT_VERSION, '0.1.0', '0.1.0', '0.1.0'],
  );
  await assertBordersCanRunOperation({ ...manifest, made }, { type: 'EtcdRestore' }, () =>
    findZonewrightVersionsOfMachines({ made }, mixed, 'border'),
  );
});
