import assert from 'node:assert/strict';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const PARTS = world.stepsBelow('').filter((step) => world.manifest?.shared.includes(step) !== true);
/** The manifest is restored to its previous state. */
const RESTORED = {
  then: 'Aborted',
  changes: ['manifest.hold', 'manifest.note', 'zone.revive'],
  zone: 'active',
} as const;

decisionTable({ type: 'DestroyZone', world, input: {} }, [
  {
    when: 'every step passes',
    then: 'done',
    gone: PARTS,
    check: ({ cloud: { changes } }) =>
      assert.deepEqual(
        [changes.indexOf('schedules.remove'), changes.lastIndexOf('schedules.remove')],
        [1, 1],
      ),
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'another operation holds the manifest',
    answers: { 'manifest.hold': fails('Conflict') },
    then: 'Conflict',
    changes: ['manifest.hold'],
  },
  {
    when: 'a machine cannot be terminated',
    answers: { 'instance.delete': fails('CloudRefused') },
    then: 'Leftover',
    message: /worker-0/,
    gone: 'some',
  },
  {
    when: 'it is aborted while machines are being terminated',
    aborted: 'instance.delete machines/worker-0/instance',
    then: 'Aborted',
    message: /the destruction of .* has begun, and that is not undone/,
    gone: 'some',
  },
  {
    when: 'the cluster has created load balancers',
    answers: { 'cluster.made': { loadBalancers: 2 } },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the load balancers are not deleted and the question times out',
    asks: { 'released-1': NO_ANSWER },
    answers: {
      'cluster.made': { loadBalancers: 2 },
      'cluster.released': fails('NotYet', 'the load balancer of default/shop (lb-1)'),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'the machines are gone and the cluster is unreachable',
    then: 'done',
    gone: PARTS,
    answers: { 'cluster.made': fails('CloudUnavailable') },
  },
  { when: 'it is aborted while claiming the manifest', aborted: 'manifest.hold', ...RESTORED },
  { when: 'it is aborted before anything is deleted', aborted: 'manifest.nextToGo', ...RESTORED },
  { when: 'it is cancelled before anything is deleted', cancelled: 'manifest.hold', ...RESTORED },
]);
