/**
 * The real scheduler judges autoscaling, on generated pools and workloads. The time is simulated: demand rises, stays for
 * half an hour, falls, and stays for five hours. `npm test` plays 4 seeds, and `--exhaustive` 200.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  assessDemand,
  decideScaling,
  demandQuery,
  scalingMemorySchema,
  withDemand,
  withFailure,
  withJoined,
  withRemoved,
} from '../../domain/autoscaling/decisions.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { sample } from '../sampling.ts';
import { drawCluster, drawsOf } from './drawn-cluster.ts';
import { ScheduledCluster } from './scheduled-cluster.ts';

const SEEDS = Array.from({ length: 200 }, (_, at) => at + 1);
let cluster;
const totals = { joins: 0, unusedNodes: 0, removals: 0, failedDrains: 0 };

before(async () => {
  cluster = await ScheduledCluster.start();
});
after(() => cluster.stop());

/** Does what PoolWatch, NodeJoin and NodeRemove do. */
class Watch {
  now = 0;
  memory = scalingMemorySchema.parse({});
  log = [];
  unusedNodes = 0;
  failedDrains = [];
  #availabilityZoneOf = new Map();

  constructor(pools) {
    this.pools = pools;
  }

  async add(pool, availabilityZone) {
    const machine = await cluster.addNode(pool.shape, availabilityZone);
    this.#availabilityZoneOf.set(machine, availabilityZone);
    pool.machines.push(machine);
    return machine;
  }

  /** Carries out each decision that is due within this time. Operations take no time. */
  async runFor(durationMs) {
    await this.#observe();
    for (const end = this.now + durationMs; ;) {
      assert.ok(this.log.length < 100, `the pools do not come to rest:\n${this.log.join('\n')}`);
      this.demand = assessDemand(demandQuery(this.pools, this.memory, this.now), this.snapshot);
      this.memory = withDemand(this.memory, this.demand, this.now);
      const decision = decideScaling(this.pools, this.demand, this.memory, this.now);
      if (typeof decision === 'object')
        await (decision.machine ? this.#remove(decision) : this.#join(decision));
      else if (this.now >= end) return;
      else this.now += 5 * MINUTE;
    }
  }

  async #observe() {
    this.pending = await cluster.schedule();
    this.snapshot = await cluster.snapshot();
  }

  async #join(decision) {
    const pool = this.pools[decision.pool];
    const machines = [];
    const sizeIn = (name) => pool.machines.filter((one) => this.#availabilityZoneOf.get(one) === name).length;
    while (machines.length < decision.count)
      machines.push(
        await this.add(pool, decision.availabilityZones.toSorted((a, b) => sizeIn(a) - sizeIn(b))[0]),
      );
    assert.ok(pool.machines.length <= pool.max);
    this.memory = withJoined(this.memory, decision, 0);
    await this.#observe();
    const unused = this.snapshot.nodes.filter(
      (one) => machines.includes(one.machine) && one.pods.length === 0,
    );
    if (decision.cause === 'pending-pods') this.unusedNodes += unused.length;
    totals.joins += machines.length;
    this.#note(
      `${machines.join()} joined in ${decision.availabilityZones.join('')}, ${unused.length} unused`,
      decision,
    );
  }

  async #remove(decision) {
    const { machine } = decision;
    const pool = this.pools[decision.pool];
    const isEmpty = await cluster.drain(machine);
    if (isEmpty) {
      await cluster.deleteNode(machine);
      pool.machines = pool.machines.filter((one) => one !== machine);
      assert.ok(pool.machines.length >= pool.min);
      totals.removals += 1;
    } else this.failedDrains.push(machine);
    this.memory = isEmpty
      ? withRemoved(this.memory, decision, this.now)
      : withFailure(this.memory, decision, 'no place', this.now);
    await this.#observe();
    this.#note(`${machine} ${isEmpty ? 'left' : 'was drained in vain'}`, decision);
  }

  #note(what, { reason }) {
    this.log.push(`minute ${this.now / MINUTE}: ${what} (${reason}); pending: ${this.pending.join()}`);
  }

  /** Offers the scheduler one more node wherever a pool could have one. */
  async assertNoNodeWouldHelp(when) {
    const offered = [];
    for (const { shape, availabilityZones, machines, max } of this.pools)
      for (const name of machines.length < max ? availabilityZones : [])
        offered.push(await cluster.addNode(shape, name));
    const message = [when, ...this.log, JSON.stringify(this.demand.unplaced)].join('\n');
    assert.deepEqual(await cluster.schedule(), this.pending, message);
    for (const name of offered) await cluster.deleteNode(name);
  }
}

for (const seed of sample('seeds', SEEDS, 4))
  test(`the scheduler agrees with the pools of seed ${seed}`, async () => {
    const draws = drawsOf(seed);
    const { pools, workloads, daemon } = drawCluster(draws);
    await cluster.reset(daemon);
    const watch = new Watch(pools);
    for (const pool of pools) for (const name of pool.nodes) await watch.add(pool, name);

    cluster.workloads = workloads;
    await watch.runFor(0);
    await watch.assertNoNodeWouldHelp('before any time has passed');
    await watch.runFor(30 * MINUTE);
    for (const one of workloads.filter(({ name }) => name.startsWith('app')))
      await cluster.scale(one, draws.below(one.replicas + 1));
    await watch.runFor(5 * HOUR);
    await watch.assertNoNodeWouldHelp('at the end');

    const log = watch.log.join('\n');
    assert.deepEqual(watch.failedDrains, [...new Set(watch.failedDrains)], log);
    // Only a node can show that it does not help. It is one for each place, or for each such pod, every three hours.
    const hidden = workloads.filter(({ spec }) => JSON.stringify(spec).includes('unbindable'));
    const places = pools.flatMap(({ availabilityZones }) => availabilityZones).length;
    const allowed = hidden.length === 0 ? 0 : 2 * hidden.reduce((sum, one) => sum + one.replicas, places);
    // The scheduler may pack the pods of a batch better than the estimate has.
    assert.ok(watch.unusedNodes <= allowed + 2, log);
    totals.unusedNodes += watch.unusedNodes;
    totals.failedDrains += watch.failedDrains.length;
  });

test('the seeds have made pools grow and shrink', (t) => {
  t.diagnostic(JSON.stringify(totals));
  assert.ok(totals.joins > 0 && totals.removals > 0);
});
