import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'node:test';
import {
  workerNodesInGroup,
  placeService,
  placementAfterNodeRemoval,
  type WorkerNode,
} from '../../domain/services/spec/placement.ts';
import type { Placement } from '../../domain/resources/service-placement.ts';
import { isExhaustive } from '../sampling.ts';
import { seed as seedOfRun } from '../sampling.ts';

const settings = {
  numRuns: isExhaustive ? 50_000 : 1_500,
  seed: Number(seedOfRun),
};

const worker = (slot: number, availabilityZone = `az-${slot % 3}`): WorkerNode => ({
  machine: `worker-${slot}`,
  instanceId: `i-${slot}`,
  availabilityZone,
  groups: [],
});
/** Random sets of worker nodes in random availability zones. */
const zones = fc
  .uniqueArray(fc.tuple(fc.nat(128), fc.nat(2)), {
    minLength: 1,
    maxLength: 20,
    selector: ([slot]) => slot,
  })
  .map((all) => all.map(([slot, zone]) => worker(slot, `az-${zone}`)));
const services = fc.stringMatching(/^[a-z][a-z0-9-]{0,10}$/);
const counts = fc.integer({ min: 1, max: 25 });
const placeOn = (service: string, workers: readonly WorkerNode[], count: number) =>
  placeService(service, workers, { count });
const machines = ({ nodes }: Placement) => Object.keys(nodes);
const lost = (before: Placement, after: Placement) =>
  machines(before).filter((machine) => !(machine in after.nodes));

test('adding or removing a worker node moves at most one instance, and only if necessary', async () => {
  const property = fc.property(zones, services, counts, ([one, ...others], service, count) => {
    const without = placeOn(service, others, count);
    const withIt = placeOn(service, [...others, one!], count);
    const isTaken = one!.machine in withIt.nodes;
    assert.ok(lost(without, withIt).length <= (isTaken && others.length >= count ? 1 : 0));
    assert.deepEqual(lost(withIt, without), isTaken ? [one!.machine] : [], 'the remaining nodes are kept');
    // A removed node is replaced by the node that would have been chosen without it.
    assert.deepEqual(placementAfterNodeRemoval(service, withIt, others), without);
  });
  await fc.assert(property, settings);
});

test('scaling adds or removes nodes and keeps the others', async () => {
  const property = fc.property(zones, services, counts, (workers, service, count) => {
    const fewer = placeOn(service, workers, count);
    const more = placeOn(service, workers, count + 1);
    assert.deepEqual(lost(fewer, more), []);
    assert.equal(machines(more).length, Math.min(count + 1, workers.length));
  });
  await fc.assert(property, settings);
});

test('instances are spread evenly over the availability zones that have free worker nodes', async () => {
  const property = fc.property(zones, services, counts, (workers, service, count) => {
    const placed = placeOn(service, workers, count);
    const byZone = Map.groupBy(workers, ({ availabilityZone }) => availabilityZone);
    const taken = [...byZone.values()].map((all) => ({
      has: all.filter(({ machine }) => machine in placed.nodes).length,
      isFull: all.every(({ machine }) => machine in placed.nodes),
    }));
    const most = Math.max(...taken.map(({ has }) => has));
    for (const { has, isFull } of taken) assert.ok(isFull || has >= most - 1, JSON.stringify(taken));
  });
  await fc.assert(property, settings);
});

test('services are spread over all workers', () => {
  const workers = Array.from({ length: 12 }, (_, slot) => worker(slot));
  const places = Array.from({ length: 600 }, (_, at) =>
    machines(placeOn(`service-${at}`, workers, 2)),
  ).flat();
  for (const { machine } of workers) {
    const has = places.filter((one) => one === machine).length;
    assert.ok(has > 60 && has < 140, `${machine} has ${has} of ${places.length}`);
  }
});

test('a group selects its members; "all" or no group selects every worker node', () => {
  const workers = [worker(0), { ...worker(1), groups: ['front', 'gpu'] }, { ...worker(2), groups: ['gpu'] }];
  const names = (group?: string) => workerNodesInGroup(workers, group).map(({ instanceId }) => instanceId);
  assert.deepEqual(names('gpu'), ['i-1', 'i-2']);
  assert.deepEqual(names('front'), ['i-1']);
  assert.deepEqual([names('all'), names(), names('none')], [['i-0', 'i-1', 'i-2'], names('all'), []]);
});

test("a node that is recreated in its slot takes the old node's place under its new instance id", () => {
  const first = worker(0);
  const second = worker(1);
  const recreated = { ...first, instanceId: 'i-new' };
  const before = { group: 'all', nodes: { 'worker-0': 'i-0', 'worker-1': 'i-1' } };
  const { nodes } = placementAfterNodeRemoval('web', before, [recreated, second]);
  assert.deepEqual(nodes, { 'worker-0': 'i-new', 'worker-1': 'i-1' });
});
