/**
 * A zone with 40 worker nodes (500 with `--exhaustive`, or `HOLLOW_NODES`). The workers are hollow: their kubelets are
 * simulated. The border and the director are sandbox machines, and all calls to AWS, Kubernetes and discovery are real.
 */
import { ModifyInstanceAttributeCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ownCalls } from '../../bench/calls.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { assertSmallHistories } from '../workflows/decisions/histories.ts';
import { kubectl, powerCut, withEc2 } from '../system/machines.ts';
import { awsProxy, good, json, run, until } from '../system/cli.ts';
import { runFleet } from './hollow/fleet.ts';
import { OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';
import { UNLIMITED_QUOTA } from '../../sandbox/aws/proxy/profiles.ts';
import { isExhaustive } from '../sampling.ts';

const WORKERS = Number(process.env['HOLLOW_NODES'] ?? (isExhaustive ? 500 : 40));
const HOLLOW = 't3.large';
const KEEP = ['--yes', '--on-failure', 'keep'];

/** Runs `body` and returns the number of its AWS calls outside S3, not counting the machines' own calls. */
async function callsOf(what: string, body: () => Promise<unknown>) {
  const since = (await awsProxy().calls()).at(-1)?.sequence;
  const began = Date.now();
  await body();
  const { s3, others } = ownCalls(await awsProxy().calls(since));
  console.log(
    `${what}: ${Math.round((Date.now() - began) / 1_000)} s, ${others} calls outside S3, ${s3} to S3`,
  );
  return others;
}

suite(`a zone of ${WORKERS} hollow workers`, { timeout: 7_200_000 }, () => {
  const zone = new OwnZone(2);
  const ending = new AbortController();
  const grow = (count: number) => zone.update({ 'workers.0.count': count });
  const ready = async () =>
    (await kubectl(await zone.machine('border-0'), 'get', 'nodes')).match(/ Ready /g)?.length;
  const costs = async (count: number) => ({
    wave: await callsOf(`ten join to make ${count}`, () => grow(count)),
    remove: await callsOf(`one of ${count} leaves`, () =>
      good('node', 'remove', zone.name, 'worker-1', ...KEEP),
    ),
    join: await callsOf(`one of ${count} joins`, () => good('node', 'join', zone.name, ...KEEP)),
    drift: await callsOf(`drift of ${count}`, () => good('zone', 'drift', zone.name)),
  });

  before(async () => {
    await sharedSandbox();
    await awsProxy().hollow(HOLLOW);
    const border = until('a border', 900, () => zone.machine('border-0'), 2_000);
    void border.then((machine) => runFleet(machine, ending.signal));
    await zone.create({
      'network.cidr': '10.0.0.0/20',
      'kubernetes.podCidr': '10.128.0.0/14',
      workers: [{ instanceType: HOLLOW, count: 10 }],
    });
  });
  after(async () => {
    ending.abort();
    await awsProxy().hollow(undefined);
  });

  test("refuses more workers than the account's route quota allows", async (t) => {
    await awsProxy().quotas({ routes: 12 });
    t.after(() => awsProxy().quotas({ routes: UNLIMITED_QUOTA }));
    const file = zone.file({ 'workers.0.count': 20 });
    for (const words of [
      ['zone', 'update', file],
      ['node', 'join', zone.name],
      ['node', 'replace', zone.name, 'worker-1'],
    ])
      assert.match((await run(...words, '--yes')).stderr, /quota of routes in a route table.*L-93826ACB/s);
    assert.equal(await ready(), 10);
  });

  test('refuses a surge beyond the route quota, and replaces all workers in waves within it', async (t) => {
    await awsProxy().quotas({ routes: 18 });
    t.after(() => awsProxy().quotas({ routes: UNLIMITED_QUOTA }));
    const file = zone.file({
      'workers.0.count': 10,
      'workers.0.maxSurge': 9,
      'workers.0.rootVolume': { sizeGib: 41 },
    });
    assert.match((await run('zone', 'update', file, '--yes')).stderr, /maxSurge.*quota of routes/s);
    await zone.update({ 'workers.0.maxSurge': 5 });
    assert.equal(await ready(), 10);
  });

  test('needs about as many AWS calls for joins, a removal and drift as a zone of twenty', async () => {
    const small = await costs(20);
    await grow(WORKERS - 10);
    const large = await costs(WORKERS);
    assert.equal(await ready(), WORKERS);
    // Listing all instances takes one more page for each hundred.
    for (const what of ['wave', 'remove', 'join', 'drift'] as const)
      assert.ok(large[what] <= 1.2 * small[what] + WORKERS / 40, JSON.stringify({ small, large }));
  });

  test('reports the one modified instance as drift', async () => {
    const { id: InstanceId } = await zone.machine(`worker-${WORKERS - 1}`);
    await withEc2((ec2) =>
      ec2.send(new ModifyInstanceAttributeCommand({ InstanceId, SourceDestCheck: { Value: true } })),
    );
    const { stdout } = await run('zone', 'drift', zone.name);
    assert.deepEqual([...new Set(stdout.match(/worker-\d+/g))], [`worker-${WORKERS - 1}`]);
  });

  test('restores etcd while one worker is powered off', async () => {
    await zone.waitUntilHealthy();
    await good('etcd', 'backup', zone.name);
    await powerCut(await zone.machine('worker-2'));
    await callsOf('restore', () => good('etcd', 'restore', zone.name, 'latest', ...KEEP));
    await until('all others to be ready', 300, async () => (await ready()) === WORKERS - 1, 5_000);
  });

  test('has that worker replaced by its watch, but none when half of them are partitioned', async (t) => {
    await good('zone', 'watch', zone.name, '--after', '20s');
    await zone.waitForWatch('one replacement', ({ done, off }) => done.length === 1 && off.length === 0);
    const half = (await awsProxy().runningHollow()).filter((_, at) => at % 2 === 0);
    // The watch restarts machines that fail EC2's checks, and a start brings the link up again.
    const cutting = setInterval(() => void awsProxy().links(half, false), 500);
    t.after(() => clearInterval(cutting));
    await zone.waitForWatch('that Kubernetes sees them as down', ({ off }) =>
      off.some((one) => one.witnesses?.includes('Kubernetes')),
    );
    const asksAboutPartition = async () => {
      for (const { id } of (await json('op', 'list')).operations) {
        const { question } = (await json('op', 'explain', id)).explanation;
        if (/machines are off at once/.test(question?.text ?? '')) return true;
      }
      return undefined;
    };
    await until('a question that names the partition', 600, asksAboutPartition, 5_000);
    clearInterval(cutting);
    await sleep(1_000);
    await awsProxy().links(half, true);
    await zone.waitForWatch('that all are back', ({ off }) => off.length === 0);
    const isBack = async () => {
      const running = await awsProxy().runningHollow();
      assert.deepEqual(
        half.filter((id) => !running.includes(id)),
        [],
      );
      return true;
    };
    await until('the same instances to run', 60, isBack, 2_000);
    await zone.waitForWatch('no further replacement', ({ done }) => done.length === 1);
  });

  test('is destroyed, and no workflow had a long history or a large payload', async (t) => {
    ending.abort();
    await callsOf('destroy', () => zone.destroy());
    assert.deepEqual(await awsProxy().runningHollow(), []);
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    const longest: Record<string, number> = {};
    for await (const { type, workflowId, runId } of client.workflow.list()) {
      const history = await client.workflow.getHandle(workflowId, runId).fetchHistory();
      assert.doesNotThrow(() => assertSmallHistories([history]), workflowId);
      longest[type] = Math.max(longest[type] ?? 0, history.events?.length ?? 0);
    }
    console.log(`events of the longest run: ${JSON.stringify(longest)}`);
    assert.ok('ZoneWatch' in longest);
  });
});
