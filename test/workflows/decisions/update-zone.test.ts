import assert from 'node:assert/strict';
import type { PlanOf } from '../../../domain/resources/index.ts';
import type { BackupsSpec } from '../../../domain/zone/spec/backups.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';

const workers = (count: number, instanceType = 't3.medium') => [{ instanceType, count }];
const world = activeZone({ workers: workers(2) });
const imageId = world.manifest?.imageId ?? '';
const first = 'machines/worker-0/';
const second = 'machines/worker-1/';
const third = 'machines/worker-2/';
const larger = activeZone({ workers: workers(4) });
const resourcesOf = (folder: string) => [...larger.stepsBelow(folder), `${folder}node`].toSorted();
const { border } = zoneSpec();
const more = { spec: zoneSpec({ workers: workers(3) }), imageId };

decisionTable({ type: 'UpdateZone', world, input: more }, [
  { when: 'the file adds a worker', then: 'done', left: resourcesOf(third) },
  {
    when: 'the file removes a worker',
    input: { spec: zoneSpec({ workers: workers(1) }) },
    then: 'done',
    gone: world.stepsBelow(second),
  },
  {
    when: 'the file changes the instance type of the workers',
    input: { spec: zoneSpec({ workers: workers(1, 'm6i.large') }) },
    then: 'done',
    left: resourcesOf(third),
    gone: [...world.stepsBelow(first), ...world.stepsBelow(second)],
  },
  {
    when: 'the file adds a public port',
    input: { spec: zoneSpec({ workers: workers(2), border: { ...border, publicPorts: [80, 6379] } }) },
    then: 'done',
    changes: ['manifest.hold', 'manifest.specify', 'manifest.note', 'part.amend', 'manifest.note'],
  },
  {
    when: 'the file adds a border',
    input: { spec: zoneSpec({ workers: workers(2), border: { ...border, count: 2 } }) },
    then: 'done',
    left: [...world.stepsBelow('machines/border-0/'), 'network/elastic-ip-border-0'].map((step) =>
      step.replace('0', '1'),
    ),
  },
  {
    when: 'the file changes labels and tags',
    input: { spec: zoneSpec({ workers: workers(2), labels: { tier: 'a' }, tags: { team: 'b' } }) },
    then: 'done',
    left: [`${first}labels`, `${second}labels`],
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'the file describes another zone',
    input: { spec: zoneSpec({ zone: 4 }) },
    then: 'InvalidInput',
    changes: [],
  },
  {
    when: 'the new worker is unhealthy',
    answers: { 'node.ready': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /everything was undone/,
  },
]);

const three = { director: { instanceType: 't3.medium', count: 3 }, workers: workers(1) } as const;
/** The first directors are etcd members from boot. Their replacements get explicit membership steps. */
const MEMBERS = [0, 1, 2].flatMap((slot) =>
  ['member-discovery', 'member-kubernetes', 'voter-discovery', 'voter-kubernetes'].map(
    (step) => `machines/director-${slot}/etcd-${step}`,
  ),
);
const NEW_IMAGE = 'ami-0fedcba9876543210';

decisionTable(
  {
    type: 'UpdateZone',
    world: activeZone(three),
    input: { spec: zoneSpec(three), imageId: NEW_IMAGE },
    isAlone: true,
  },
  [
    {
      when: 'the image changes, taking a backup and then replacing directors, borders and workers',
      then: 'done',
      left: ['folder', ...MEMBERS, ...resourcesOf(second)],
      gone: 'some',
      check: ({
        cloud: {
          calls,
          world: { things },
        },
      }) => {
        const order = calls.flatMap(
          (call) =>
            /^(?:instance\.create machines\/([\w-]+)|(backup\.proven|manifest\.specify))/
              .exec(call)
              ?.slice(1)
              .join('') ?? [],
        );
        const machines = ['director-0', 'director-1', 'director-2', 'border-0', 'worker-1'];
        assert.deepEqual(order, ['backup.proven', 'manifest.specify', ...machines]);
        const images = things.flatMap(({ kind, plan }) =>
          kind === 'instance' ? [(plan as PlanOf<'instance'>).imageId] : [],
        );
        assert.deepEqual(
          images,
          machines.map(() => NEW_IMAGE),
        );
      },
    },
    {
      when: 'the backup fails',
      answers: { 'etcd.snapshot': fails('CloudRefused') },
      asks: { 'failure-1': NO_ANSWER },
      then: 'CloudRefused',
      check: ({ cloud }) => {
        assert.deepEqual(
          cloud.changes.filter((call) => /^(manifest|instance)/.test(call)),
          [],
        );
        assert.equal(cloud.world.manifest?.imageId, imageId);
      },
    },
  ],
);

const hourly = { every: '1h', keep: { daily: 14 } };
const withBackups = (backups?: BackupsSpec) => ({ spec: zoneSpec({ workers: workers(2), backups }) });
const backedUp = activeZone({ workers: workers(2), backups: hourly });
const around = (...changes: string[]) => ['manifest.hold', ...changes, 'manifest.specify'];

decisionTable({ type: 'UpdateZone', world: backedUp, input: { imageId } }, [
  {
    when: 'the file leaves the backups as they are',
    input: withBackups(hourly),
    then: 'done',
    changes: around(),
  },
  {
    when: 'the file changes the backup interval',
    input: withBackups({ ...hourly, every: '6h' }),
    answers: {
      'schedule.set': ({ schedule }) => (schedule?.cadence.everyMs === 21_600_000 ? {} : fails('Conflict')),
    },
    then: 'done',
    changes: around('schedule.set'),
  },
  {
    when: 'the file removes the backups',
    input: withBackups(),
    answers: { 'schedule.set': ({ schedule }) => (schedule === undefined ? {} : fails('Conflict')) },
    then: 'done',
    changes: around('retention.set', 'schedule.set'),
  },
  {
    when: 'the schedule cannot be changed, and leaves the change to the next update',
    input: withBackups({ ...hourly, every: '6h' }),
    answers: { 'schedule.set': fails('CloudRefused') },
    then: 'CloudRefused',
    check: ({ cloud }) => assert.deepEqual(cloud.world.manifest?.spec.backups, hourly),
  },
]);

const twoBorders = activeZone({ workers: workers(2), border: { ...border, count: 2 } });
const secondBorder = [...twoBorders.stepsBelow('machines/border-1/'), 'network/elastic-ip-border-1'];

decisionTable(
  { type: 'UpdateZone', world: twoBorders, input: { spec: zoneSpec({ workers: workers(2) }), imageId } },
  [
    {
      when: 'a border is removed, after it has left DNS and closed its keep-alive connections',
      then: 'done',
      gone: secondBorder,
      check: ({ cloud: { calls } }) =>
        assert.deepEqual(
          calls.flatMap((call) => /^(?:part\.amend|router\.reconnect|instance\.delete)/.exec(call) ?? []),
          ['part.amend', 'router.reconnect', 'instance.delete'],
        ),
    },
    {
      when: 'a border that is removed cannot be asked to close its connections',
      answers: { 'router.reconnect': fails('CloudRefused') },
      then: 'done',
      gone: secondBorder,
    },
  ],
);

const dns = { public: false };

const withBorders = (count) => ({ dns, border: { ...border, loadBalancer: true, count } });
const balanced = activeZone(withBorders(2));

decisionTable({ type: 'UpdateZone', world: balanced, input: { spec: zoneSpec(withBorders(1)), imageId } }, [
  {
    when: 'a border without DNS records leaves the load balancer and closes its keep-alive connections',
    then: 'done',
    gone: [...balanced.stepsBelow('machines/border-1/'), 'network/elastic-ip-border-1'],
    check: ({ cloud: { calls } }) =>
      assert.deepEqual(
        calls.flatMap((call) => /^(?:part\.amend|router\.reconnect|instance\.delete)/.exec(call) ?? []),
        ['part.amend', 'router.reconnect', 'instance.delete'],
      ),
  },
]);
