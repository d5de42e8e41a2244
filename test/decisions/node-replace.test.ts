import { fails } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const OLD = 'machines/worker-0/';
const NEW = 'machines/worker-1/';
const larger = activeZone({ workers: [{ instanceType: 't3.medium', count: 2 }] });
const PARTS = [...larger.stepsBelow(NEW), `${NEW}node`].toSorted();
const input = { machine: 'worker-0', instanceId: world.idOf(`${OLD}instance`), joining: 'worker-1' };

const silent = (...witnesses: string[]) => ({
  input: { onlyOff: true, orSilent: true },
  answers: {
    'machines.watch': () => ({
      active: true,
      machines: 3,
      off: [],
      names: { [input.instanceId]: input.machine },
    }),
    'cluster.watch': () => ({
      layers: [],
      silent: Object.fromEntries(witnesses.map((one) => [one, [input.instanceId]])),
    }),
  },
});

decisions({ type: 'NodeReplace', world, input }, [
  { when: 'nothing is in the way', then: 'done', left: PARTS, gone: world.stepsBelow(OLD) },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  { when: 'the slot of the new one is taken', input: { joining: 'worker-0' }, then: 'Conflict', changes: [] },
  { when: 'it is on again', input: { onlyOff: true }, then: 'Declined', says: /stays/, changes: [] },
  { when: 'it is another instance', input: { instanceId: 'i-0' }, then: 'Conflict', changes: [] },
  {
    when: 'two witnesses call it silent',
    ...silent('Kubernetes', 'border'),
    then: 'done',
    left: PARTS,
    gone: world.stepsBelow(OLD),
  },
  { when: 'only one still does', ...silent('border'), then: 'Declined', says: /stays/, changes: [] },
  {
    when: 'the new one is of no use',
    answers: { 'node.ready': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    says: /everything was undone/,
  },
  {
    when: 'aborted while the new one joins',
    aborted: 'node.ready',
    then: 'Aborted',
    says: /everything was undone/,
  },
  {
    when: 'aborted while the old one is drained',
    aborted: 'node.drain',
    then: 'Aborted',
    left: PARTS,
    says: /worker-1 has joined, and that stays; what was begun after that was undone/,
  },
  {
    when: 'the old one cannot be terminated',
    answers: { 'instance.delete': fails('CloudRefused') },
    asks: { 'failure-1': 'keep' },
    then: 'Leftover',
    left: PARTS,
    gone: 'some',
  },
]);

const slots = activeZone({ director: { instanceType: 't3.medium', count: 3, etcdVolume: {} } });
const FOLDER = 'machines/director-1/';
const OLD_MACHINE = [`${FOLDER}certificates`, `${FOLDER}instance`];
const director = { machine: 'director-1', instanceId: slots.idOf(`${FOLDER}instance`) };

decisions({ type: 'NodeReplace', world: slots, input: director }, [
  // Machine and certificates are made anew under their names; the rest of its parts is never touched.
  { when: 'a director has a slot', then: 'done' },
  {
    when: 'it has a slot and is off',
    input: { onlyOff: true },
    then: 'Declined',
    says: /stays/,
    changes: [],
  },
  {
    when: 'etcd cannot do without a director for a while',
    then: 'GateFailed',
    changes: [],
    answers: { 'etcd.spares': fails('GateFailed', 'no quorum') },
  },
  {
    when: 'no other machine can be had for the slot',
    then: 'MachineFailed',
    gone: OLD_MACHINE,
    answers: { 'instance.create': fails('MachineFailed') },
    asks: { 'failure-1': 'roll-back' },
    says: /its address and its data are kept for the next one, and that stays/,
  },
  {
    // The old one is gone: taken back, the new one would leave the zone with none.
    when: 'etcd is not whole again with the new machine',
    answers: { 'etcd.health': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    says: /director-1 has another machine/,
  },
]);

const BORDER = 'machines/border-0/';
const border = { machine: 'border-0', instanceId: world.idOf(`${BORDER}instance`) };

decisions({ type: 'NodeReplace', world, input: border }, [
  { when: 'it is a border', then: 'done' },
  {
    when: 'no other machine can be had for a border',
    then: 'MachineFailed',
    says: /its addresses are kept/,
    answers: { 'instance.create': fails('MachineFailed') },
    asks: { 'failure-1': 'roll-back' },
    gone: [`${BORDER}certificates`, `${BORDER}elastic-ip`, `${BORDER}instance`],
  },
]);

const full = activeZone({ director: { instanceType: 't3.medium', count: 3 } });
const VOTES = ['member', 'voter'].flatMap((one) =>
  ['discovery', 'kubernetes'].map((of) => `${FOLDER}etcd-${one}-${of}`),
);

decisions(
  { type: 'NodeReplace', world: full, input: { ...director, instanceId: full.idOf(`${FOLDER}instance`) } },
  [{ when: 'there is no room for another director', then: 'done', left: VOTES }],
);
