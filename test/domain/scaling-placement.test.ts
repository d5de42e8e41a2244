/** Where services run, and where spot nodes are replaced, while the nodes of a zone come and go. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { planReplacementJoins } from '../../domain/plans/node/spot-nodes.ts';
import { buildChangeRequest, isRoll, planServiceChange } from '../../domain/plans/service/change.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { isEligibleNode, withMovedServices } from '../../domain/services/state/successors.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const pool = { instanceType: 't3.medium', count: 1 };
const zoneWith = (count, bounds = { min: 0, max: 20 }) =>
  zoneStateOf(
    activeZone({ workers: [pool, { ...pool, count, groups: ['batch'], ...bounds }] }).manifest,
    undefined,
  );
const large = zoneWith(15);
const sized = (count) => ({ ...large, workers: large.workers.slice(0, 1 + count) });

const containers = [{ name: 'main', image: 'x:1', port: 8080 }];
const WITH_DATA = { containers: [{ ...containers[0], volumes: { '/srv/data': '/data:rw' } }] };

function plan(zone, more = {}, before = undefined) {
  const written = { num_instances: 2, scheduling_group: 'batch', containers, ...more };
  const desired = {
    service: 'web',
    spec: parse(servicesSchema, { web: written }, 'the test').web,
    options: rollOptionsSchema.parse({}),
  };
  const web = before && { ...before, generations: [before.next] };
  return planServiceChange(buildChangeRequest({ ...zone, recorded: web ? { web } : {} }, desired, web));
}

test('a join changes neither the plan of a service, nor a running service', () => {
  assert.equal(plan(sized(0)).hash, plan(large).hash);
  assert.equal(plan(large, {}, plan(sized(0))), undefined);
  assert.equal(isRoll(plan(large, { num_instances: 9 }, plan(sized(0)))), false);
});

test('a service rolls once when its pool begins to scale, and its old instances keep their nodes', () => {
  const roll = plan(large, {}, plan(zoneWith(2, {})));
  assert.ok(isRoll(roll));
  assert.deepEqual(Object.keys(roll.placement.nodes).toSorted(), ['worker-1', 'worker-2']);
  assert.equal(plan(large, {}, roll), undefined);
});

test('every node of the group gets the secrets, and no other node, also after a removal', () => {
  const record = withMovedServices({ services: { web: plan(sized(0)) } }, large.workers);
  const refused = large.workers.filter(
    ({ instanceId }) => !isEligibleNode(record, 'web', large.workers, instanceId),
  );
  assert.deepEqual(
    refused.map(({ machine }) => machine),
    ['worker-0'],
  );
});

test('a service with data stays on its nodes, and needs some to start', () => {
  assert.equal(plan(large, WITH_DATA, plan(sized(2), WITH_DATA)), undefined);
  assert.throws(() => plan(sized(0), WITH_DATA), /"min" of at least 1.*keeps data/);
  assert.throws(() => plan(sized(0), { num_instances: 'all' }), /"min" of at least 1.*num_instances: all/);
});

test('one_per_node is limited by the maximum of the pool', () => {
  assert.equal(plan(sized(0), { one_per_node: true, num_instances: 20 }).next.count, 20);
  assert.throws(() => plan(sized(0), { one_per_node: true, num_instances: 21 }), /at most 20/);
});

test('a spot node that may have EBS volumes is replaced only in its availability zone', () => {
  const world = activeZone({ workers: [{ ...pool, spot: true }] });
  const manifest = { ...world.manifest, spec: { ...world.manifest.spec, resources: [{ role: 'ebs-csi' }] } };
  const node = {
    machine: 'worker-0',
    instanceId: world.idOf('machines/worker-0/instance'),
    instanceType: 't3.medium',
  };
  const choices = (more) => {
    const first = planReplacementJoins(manifest, [{ ...node, ...more }], () => '');
    assert.equal(first.steps.find(({ kind }) => kind === 'instance').plan.reclaimedType, 't3.medium');
    return [first, ...first.alternatives[0]].map(({ machine }) => machine.name);
  };
  assert.deepEqual(choices({}), ['worker-3']);
  assert.deepEqual(choices({ hasNoVolumes: true }), ['worker-3', 'worker-1', 'worker-2']);
});
