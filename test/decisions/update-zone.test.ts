import { fails } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';

const workers = (count: number, instanceType = 't3.medium') => [{ instanceType, count }];
const world = activeZone({ workers: workers(2) });
const imageId = world.manifest?.imageId ?? '';
const [first, second, third] = ['machines/worker-0/', 'machines/worker-1/', 'machines/worker-2/'];
const larger = activeZone({ workers: workers(4) });
const partsOf = (folder: string) => [...larger.stepsBelow(folder), `${folder}node`].toSorted();
const { border } = zoneSpec();
const more = { spec: zoneSpec({ workers: workers(3) }), imageId };

decisions({ type: 'UpdateZone', world, input: more }, [
  { when: 'a worker more is wanted', then: 'done', left: partsOf(third) },
  {
    ...{ when: 'one less is wanted', input: { spec: zoneSpec({ workers: workers(1) }) } },
    ...{ then: 'done', gone: world.stepsBelow(second) },
  },
  {
    ...{ when: 'others are wanted', input: { spec: zoneSpec({ workers: workers(1, 'm6i.large') }) } },
    ...{
      then: 'done',
      left: partsOf(third),
      gone: [...world.stepsBelow(first), ...world.stepsBelow(second)],
    },
  },
  {
    when: 'another port is wanted',
    input: { spec: zoneSpec({ workers: workers(2), border: { ...border, publicPorts: [80, 6379] } }) },
    then: 'done',
    changes: ['manifest.hold', 'manifest.specify', 'manifest.note', 'part.amend', 'manifest.note'],
  },
  {
    when: 'a border more is wanted',
    input: { spec: zoneSpec({ workers: workers(2), border: { ...border, count: 2 } }) },
    then: 'done',
    left: [...world.stepsBelow('machines/border-0/'), 'network/elastic-ip-border-0'].map((step) =>
      step.replace('0', '1'),
    ),
  },
  {
    when: 'other labels and tags are wanted',
    input: { spec: zoneSpec({ workers: workers(2), labels: { tier: 'a' }, tags: { team: 'b' } }) },
    then: 'done',
    left: [`${first}labels`, `${second}labels`],
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'it is the file of another zone',
    input: { spec: zoneSpec({ zone: 4 }) },
    then: 'InvalidInput',
    changes: [],
  },
  {
    ...{ when: 'the new one is of no use', answers: { 'node.ready': fails('GateFailed') } },
    ...{ asks: { 'failure-1': 'roll-back' }, then: 'GateFailed', says: /everything was undone/ },
  },
]);
