/** Histories stay short and payloads stay small, whatever the size of the zone. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { lockManagerWorkflowId } from '../../../domain/lock/leases.ts';
import type { QueuePosition } from '../../../domain/lock/messages.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { nodeRollId } from '../../../domain/operations/node-roll.ts';
import { serializeServicesSpec } from '../../../domain/services/spec/spec.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { isExhaustive } from '../../sampling.ts';
import { fails, inSequence, DEFAULT_REPLY, type Script } from './cloud.ts';
import { servicesOf, withSent, withServices } from './running-services.ts';
import { Server } from './server.ts';
import { World } from './world.ts';
import { activeZone, withWorkers } from './zones.ts';
import { assertSmallHistories, runsOf, type Event, type Runs } from './histories.ts';
import { untilValue } from '../../waiting.ts';
import { assertManifestMatches, stepsOf } from './invariants.ts';

const ZONE = 'zone03';
/** How many of the services in the file change. Each one takes a full roll. */
const CHANGED = isExhaustive ? 200 : 16;
const ROLLED = isExhaustive ? 1_000 : 81;
/** With 30 workers, a zone has 300 resources. */
const workers = [{ instanceType: 't3.medium', count: 30 }];

const all = (image: string, count = 200) =>
  servicesOf(Object.fromEntries(Array.from({ length: count }, (_, at) => [`service-${at}`, image])));

suite('histories and payloads stay small in a large zone', () => {
  let server: Server;
  before(async () => {
    server = await Server.open(ZONE, nodeRollId('prod'));
  });
  after(() => server.close());

  async function run(
    type: OperationType,
    world: World,
    input: object,
    answers: Script = {},
    outcome = 'done',
  ) {
    const place = { CreateZone: { zone: ZONE }, NodeRoll: {} }[type] ?? { zone: ZONE, bucket: 'store' };
    const operation = { type, world, answers, choices: { approve: 'approve' } };
    const one = await server.start({ ...operation, input: { ...place, ...input } });
    const recorded = world.records.length;
    const end = await one.end();
    assert.equal(end.type, outcome, end.message);
    const runs = await runsOf(server, one.handle.workflowId);
    assertSmallHistories(runs);
    assert.equal(world.records.length, recorded + 1);
    const events = runs.map((one) => one.events?.length);
    console.log(`${type}: ${events.toReversed().join(' + ')} events`);
    return { runs: runs.length, world, result: end.result };
  }

  test(`a node roll of ${ROLLED} nodes, ten at a time`, async () => {
    const pending = Array.from({ length: ROLLED }, (_, at) => `ip-10-0-${at}.eu-central-1.compute.internal`);
    const world = Object.assign(new World(), { roll: { pending, rolled: 0, skipped: [] } });
    const limits = { soakMs: 60_000, drainDeadlineMs: 900_000, timeoutMs: 900_000 };
    const end = await run('NodeRoll', world, { cluster: 'prod', plan: 'hash', action: 'roll', ...limits });
    assert.ok(end.result.rolled === ROLLED && end.runs > 1);
  });

  test(`rolling ${CHANGED} of 200 services`, async () => {
    const wanted = { ...all('x:1'), ...all('x:2', CHANGED) };
    const world = withSent(withServices(activeZone(), all('x:1')), wanted);
    const end = await run('ApplyServices', world, { services: serializeServicesSpec(wanted).digest });
    assert.ok(end.runs > 1);
    assert.equal((end.result as { readonly rolled: readonly string[] }).rolled.length, CHANGED);
    const versions = Object.values(end.world.services).map(({ generations }) => generations.length);
    assert.deepEqual(new Set(versions), new Set([1]));
  });

  test('creating and destroying a zone of 300 resources', async () => {
    const created = await run('CreateZone', new World(), { spec: zoneSpec({ workers }), facts: zoneFacts() });
    assert.ok(created.runs > 1);
    assert.deepEqual(
      created.world.manifest?.made.map(({ step }) => step).toSorted(),
      created.world.things.map(({ owner }) => owner.step).toSorted(),
    );
    const left = await run('DestroyZone', created.world, {});
    assert.deepEqual(left.world.manifest?.state, 'destroyed');
  });

  test('restoring etcd with 200 services and 500 workers that all joined after the backup', async () => {
    const zone = activeZone({ ...withWorkers(500), router: 'every-node' });
    const world = withServices(zone, all('x:1'));
    const former = Array.from({ length: 500 }, (_, at) => `i-${String(at).padStart(17, '0')}`);
    world.off = [world.idOf('machines/worker-7/instance')];
    const counts: Record<string, number> = {};
    const count = (what: string, { length }: readonly unknown[]) => {
      counts[what] = (counts[what] ?? 0) + length;
      return DEFAULT_REPLY;
    };
    await run(
      'EtcdRestore',
      world,
      { backup: 'nightly' },
      {
        'nodes.list': former,
        'instances.reboot': ({ instanceIds }) => count('rebooted', instanceIds),
        'nodes.ready': ({ instanceIds }) => count('waited for', instanceIds),
        'restored.add': ({ owner, plans }) => count(owner.step, plans),
        'restored.forget': ({ owner, plans }) => count(owner.step, plans),
      },
    );
    assert.deepEqual(counts, {
      'discovery/agents': 501,
      'discovery/definitions': 200,
      'nodes/gone': 500,
      rebooted: 499,
      // Once after the reboot, and once at the end, for the list of what remains to be done.
      'waited for': 2 * 499,
      'nodes/joined': 499,
      'nodes/placements': 200,
      'discovery/routers': 501,
      'services/definitions': 200,
      'services/placements': 200,
    });
  });

  test('restoring five directors and three dead borders among 500 workers', async () => {
    const { border, director } = zoneSpec();
    const roles = { border: { ...border, count: 3 }, director: { ...director, count: 5 as const } };
    const world = withServices(activeZone({ ...withWorkers(500), ...roles }), all('x:1'));
    world.off = [0, 1, 2].map((slot) => world.idOf(`machines/border-${slot}/instance`));
    const { result } = await run('EtcdRestore', world, { backup: 'nightly', recover: true });
    assert.partialDeepStrictEqual(result, {
      borders: ['border-0', 'border-1', 'border-2'],
      joined: ['director-0', 'director-1', 'director-2', 'director-3'],
    });
  });

  test('rolling a service and joining, labelling, replacing and removing a node among 500 workers', async () => {
    const wanted = { ...all('x:1'), ...all('x:2', 1) };
    const world = withSent(withServices(activeZone(withWorkers(500)), all('x:1')), wanted);
    const named = (machine: string) => ({ machine, instanceId: world.idOf(`machines/${machine}/instance`) });
    await run('ApplyServices', world, { services: serializeServicesSpec(wanted).digest });
    await run('NodeJoin', world, { role: 'worker', machine: 'worker-500' });
    await run('LabelNode', world, { machine: 'worker-1', labels: { 'example.com/rack': 'a' } });
    await run('NodeReplace', world, named('worker-2'));
    await run('NodeRemove', world, named('worker-3'));
  });

  // The call that fails after it has succeeded so many times, and the number of nodes that then join.
  for (const [failing, successes, joined] of [
    ['nothing', 0, 20],
    ['route.create', 19, 0],
    ['node.create', 19, 19],
    ['node.create', 1, 1],
    ['node.create', 0, 0],
    ['pod.remove', 19, 0],
  ])
    test(`adding ${joined} of 20 nodes to a pool with capacity in one availability zone, while ${failing} fails`, async () => {
      const world = activeZone({ workers: [{ instanceType: 't3.medium', count: 1, min: 1, max: 30 }] });
      const answers = Object.fromEntries(
        [...Array(90).keys()]
          .filter((slot) => slot % 3 !== 2)
          .map((slot) => [
            `instance.create machines/worker-${slot}/instance`,
            fails('CloudRefused', 'InsufficientInstanceCapacity: none'),
          ]),
      );
      const failures = Array(20 - successes).fill(fails('GateFailed'));
      answers[failing] = inSequence(...Array(successes).fill(DEFAULT_REPLY), ...failures, DEFAULT_REPLY);
      const input = { role: 'worker', machine: 'pool-0', scaleUp: { count: 20 } };
      await run('NodeJoin', world, input, answers, joined === 0 ? 'GateFailed' : undefined);
      assert.equal(stepsOf(world).filter((step) => /worker-\d+\/instance/.test(step)).length, 1 + joined);
      assertManifestMatches(world, true);
    });

  test('removing a node with 110 pods, each blocked by a disruption budget', async () => {
    const world = activeZone({ workers });
    const pods = Array.from({ length: 110 }, (_, at) => `default/service-${at}-0`);
    const kept = (count: number) =>
      pods.slice(0, count).map((pod) => {
        const because = `The disruption budget ${pod.split('/')[1]} needs 2 healthy pods and has 2 currently`;
        return { pod, by: 'eviction', because } as const;
      });
    const drained = [110, 60, 10].map(
      (count) => ({ state: 'left', ready: true, blocked: kept(count) }) as const,
    );
    const input = { machine: 'worker-1', instanceId: world.idOf('machines/worker-1/instance') };
    await run('NodeRemove', world, input, {
      'node.look': { evict: pods, blocked: kept(110) },
      'node.drain': inSequence(...drained, fails('NotYet'), { state: 'empty' }),
    } as Script);
  });

  test('queueing 300 operations at the lock manager', async () => {
    const requests = Array.from({ length: 300 }, (_, at) => ({
      operation: `join-${at}.01234567`,
      workflowId: `join-${at}`,
      firstRunId: `${at}`,
      type: 'NodeJoin',
      zone: ZONE,
      askedAt: new Date(at).toISOString(),
      wait: true,
    }));
    const keeper = await server.ask(ZONE, requests);
    const eventsOf = (run: Runs[number] | undefined, name: keyof Event) =>
      (run?.events ?? []).filter((event) => event[name]).length;
    const runs = await untilValue(
      () => runsOf(server, lockManagerWorkflowId(ZONE)),
      ([last, ...others]) => others.length > 0 && eventsOf(last, 'activityTaskCompletedEventAttributes') > 0,
    );
    assertSmallHistories(runs);
    // Signalling all of them again would make each new run as long as the previous one.
    const signals = runs.map((run) =>
      eventsOf(run, 'signalExternalWorkflowExecutionInitiatedEventAttributes'),
    );
    const total = signals.reduce((sum, count) => sum + count);
    assert.ok(total >= 300 && total <= 300 + runs.length, signals.join());
    const { by } = await keeper.query<QueuePosition, [string]>('standing', 'join-299.01234567');
    assert.equal(by?.ahead, 299);
  });
});
