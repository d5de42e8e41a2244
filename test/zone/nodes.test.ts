/**
 * Joins and removes a third worker node of the shared zone: with a blocking disruption budget, with slow requests in
 * flight, with a dead machine, and after a terminated or aborted join. The zone is left as it was found.
 */
import { EC2Client, TerminateInstancesCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { inside, isReady, kubectl, machinesOf, nodes, powerCut, type Machine } from '../system/machines.ts';
import { awsProxy, good, inventory, json, keysBelow, run, until } from '../system/cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const WORKER = 'worker-2';
const JOIN = `join-${ZONE}-${WORKER}`;
const REMOVE = `remove-${ZONE}-${WORKER}`;
const WORKER_SLOT = '2';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-nodes-'));

/** Longer than a machine takes to terminate, and than a router's default response timeout. */
const ANSWER_MS = 90_000;
/** A service with slow responses that exits at once on SIGTERM. */
const SLOW_SERVICE = `
report:
  num_instances: 3
  min_available: 2
  drain_seconds: 300
  public_endpoints: [{ name: report, port: 8080, scheme: http }]
  containers:
    - name: report
      image: zonewright.dev/busybox:1
      port: 8080
      volumes: { /usr/local/bin/node: /usr/local/bin/node, /usr/lib: /lib, /usr/lib64: /lib64 }
      args:
        - /usr/local/bin/node
        - --eval
        - |
          process.on('SIGTERM', () => process.exit(0));
          const answer = (request, response) => setTimeout(() => response.end('done'), ${ANSWER_MS});
          require('node:http').createServer(answer).listen(8080);
`;

interface Explained {
  readonly explanation: {
    readonly headline: string;
    readonly waits: readonly { readonly what: string; readonly until?: string; readonly then?: string }[];
    readonly question?: { readonly id: string; readonly text: string; readonly choices: readonly string[] };
  };
}

suite('workers', { timeout: 1_800_000 }, () => {
  let border: Machine;
  let initial: readonly string[] = [];

  before(async () => {
    const machines = await sharedZone();
    assert.ok(!machines.has(WORKER));
    border = machines.get('border-0')!;
    initial = await listResources();
  });

  after(() => rmSync(folder, { recursive: true, force: true }));

  /** Lists the account's resources and the zone's store keys, except for records of operations and services. */
  const listResources = async (): Promise<string[]> => {
    const items = await inventory();
    const keys = await keysBelow(`zones/${ZONE}/`);
    return [
      ...items.filter(
        (item) => !/ (\S+\/)?((audit|operations|keepers?)\/|(services|zones\/\w+) \()/.test(item),
      ),
      ...keys.filter((key) => key !== 'services.json' && !key.startsWith('revisions/')),
    ].toSorted();
  };
  /** Leaves out the machines' own reports, which stay in the store until the zone is destroyed. */
  const withoutReports = (items: readonly string[]) =>
    items.filter((item) => !/s3-prefix \S+\/machines/.test(item));
  const nodeNames = async () => (await nodes(border)).map(({ metadata }) => metadata.name).toSorted();
  const worker = async (): Promise<Machine> => {
    const machine = (await machinesOf(ZONE)).get(WORKER);
    assert.ok(machine, `${WORKER} runs`);
    return machine;
  };
  const explain = async (id: string) => (await json<Explained>('op', 'explain', id)).explanation;

  /** Seconds and AWS calls of one command, and the events of its operation. */
  async function measured(t: TestContext, operation: string, ...args: string[]): Promise<string> {
    const calls = (await awsProxy().calls()).at(-1)?.sequence ?? 0;
    const start = Date.now();
    const { stdout } = await good(...args);
    const seconds = ((Date.now() - start) / 1_000).toFixed(1);
    const callCount = (await awsProxy().calls(calls)).length;
    t.diagnostic(`${operation}: ${seconds} s, ${callCount} AWS calls in total`);
    return stdout;
  }

  test('a third worker joins, runs pods that select it, and the border reaches them', async (t) => {
    const plan = await json<{ hash: string; machine: { name: string; podCidr: string } }>(
      'node',
      'join',
      ZONE,
      '--plan',
    );
    assert.equal(plan.machine.name, WORKER);
    await good('node', 'join', ZONE, '--yes', '--detach');
    await until('the machine to appear in the manifest', 60, async () =>
      (await json<{ made: { step: string }[] }>('zone', 'show', ZONE)).made.some(({ step }) =>
        step.startsWith(`machines/${WORKER}/`),
      ),
    );
    // With --machine, a second join means this same machine rather than another one.
    const second = await run('node', 'join', ZONE, '--machine', WORKER, '--yes');
    assert.equal(second.code, 3, second.stderr);
    assert.match(second.stderr, /its slot is taken/);
    const joined = JSON.parse(await measured(t, JOIN, 'op', 'show', JOIN, '--follow', '--json')) as {
      state: string;
      result: { instanceId: string; answered: { node: string; address: string } };
    };
    assert.equal(joined.state, 'done');
    assert.equal(joined.result.answered.node, `${joined.result.instanceId}.worker.zone.local`);
    assert.ok(joined.result.answered.address.startsWith(plan.machine.podCidr.split('.0/')[0]!));
    assert.equal((await nodes(border)).filter(isReady).length, 3);
    const again = await run('node', 'join', ZONE, '--machine', WORKER, '--yes');
    assert.equal(again.code, 3);
    assert.match(again.stderr, /its slot is taken/);
    await serveOn(WORKER_SLOT);
    await kubectl(border, 'create', 'pdb', 'kept', '--selector=app=kept', '--min-available=1');
    const [address] = await addresses();
    const answer = await inside(border, 'curl', '-s', '--max-time', '5', `http://${address}:8080/`);
    assert.equal(answer.trim(), 'hello');
  });

  test('plan and explain name a blocking budget, an abort uncordons, and a decision skips the budget', async (t) => {
    await until(
      'the budget to be counted',
      30,
      async () =>
        (await json<{ load: { blocked: unknown[] } }>('node', 'remove', ZONE, WORKER, '--plan')).load.blocked
          .length === 1,
    );
    const plan = await good('node', 'remove', ZONE, WORKER, '--plan');
    assert.match(
      plan.stdout,
      /^pods that currently block the drain:\n {2}default\/kept-\S+: The disruption budget kept needs 1 healthy pods and has 1 currently\n/,
    );
    await good('node', 'remove', ZONE, WORKER, '--yes', '--detach');
    const waiting = await until('the wait to name the budget', 60, async () =>
      (await explain(REMOVE)).waits.find(({ what }) => what.includes('default/kept')),
    );
    assert.match(
      waiting.what,
      /default\/kept-\S+: The disruption budget kept needs 1 healthy pods and has 1 currently/,
    );
    const second = await run('node', 'remove', ZONE, WORKER, '--yes');
    assert.equal(second.code, 3, second.stderr);
    assert.match(
      second.stderr,
      new RegExp(`Cannot start "${REMOVE}": an operation with this id is already running`),
    );
    assert.ok(waiting.until !== undefined && /you are asked to wait/.test(waiting.then ?? ''));
    await good('op', 'abort', REMOVE, '--yes');
    const aborted = await run('op', 'show', REMOVE, '--follow', '--json');
    assert.match(aborted.stdout, /Aborted; everything was undone/);
    const { metadata, spec } = await nodeOf(await worker());
    assert.equal(spec.unschedulable, undefined);
    assert.equal(metadata.annotations?.['zonewright.dev/cordoned-by'], undefined);
    const answers = await startSlowRequests();
    await good('node', 'remove', ZONE, WORKER, '--yes', '--detach', '--drain-deadline', '3s');
    const question = await until(
      'the question at the deadline',
      60,
      async () => (await explain(REMOVE)).question,
    );
    assert.match(
      question.text,
      /was not drained in time: .*default\/kept-\S+: The disruption budget kept needs/,
    );
    assert.deepEqual(question.choices, ['wait', 'skip-budgets', 'terminate', 'abort']);
    await good('op', 'decide', REMOVE, 'skip-budgets');
    await measured(t, REMOVE, 'op', 'show', REMOVE, '--follow', '--json');
    // The instance on the removed node finished its in-flight requests, and the service still runs.
    assert.deepEqual(
      await Promise.all(answers),
      Array.from(answers, () => 'done'),
    );
    assert.equal(
      (await json<{ services: { routed: number }[] }>('service', 'list', ZONE)).services.length,
      1,
    );
    await applyServices('{}', '--prune');
    await kubectl(border, 'delete', 'deployment/kept', 'pdb/kept');
    assert.deepEqual(await listResources(), initial);
    assert.equal((await nodeNames()).length, 2);
  });

  test('a worker that EC2 has terminated is removed with its node; removing it again finds nothing', async (t) => {
    const stdout = await measured(t, JOIN, 'node', 'join', ZONE, '--yes', '--json');
    assert.equal((JSON.parse(stdout) as { state: string }).state, 'done');
    const { id } = await worker();
    await terminate(id);
    await measured(t, REMOVE, 'node', 'remove', ZONE, id, '--yes');
    assert.deepEqual(await listResources(), initial);
    assert.equal(
      (await nodeNames()).some((name) => name.startsWith(id)),
      false,
    );
    const again = await run('node', 'remove', ZONE, id, '--yes');
    assert.equal(again.code, 2);
    assert.match(again.stderr, /Cannot find node/);
  });

  test('"node remove" deletes a machine that was launched after its join was terminated', async () => {
    const name = `*${WORKER}*`;
    const launch = {
      service: 'ec2',
      action: 'RunInstances',
      params: { 'TagSpecification.1.Tag.1.Value': name },
    };
    await awsProxy().fault([{ match: { ...launch, times: 1 }, effect: { kind: 'delay-effect', ms: 1_500 } }]);
    try {
      await good('node', 'join', ZONE, '--yes', '--detach');
      await until('the launch', 60, () => awsProxy().hasFaultFired('RunInstances'));
      await terminateOperation(JOIN);
      const { stdout } = await good('node', 'remove', ZONE, WORKER, '--plan');
      assert.match(stdout, /partly created, no known EC2 instance/);
      await good('node', 'remove', ZONE, WORKER, '--yes');
    } finally {
      await awsProxy().clearFaults();
    }
    assert.equal((await machinesOf(ZONE)).has(WORKER), false);
    const late = (await awsProxy().calls()).filter(({ fault }) => fault === 'delay-effect').at(-1);
    assert.equal(late?.action, 'RunInstances');
    assert.deepEqual(withoutReports(await listResources()), withoutReports(initial));
  });

  test("a join that is aborted halfway leaves nothing but its machine's reports", async () => {
    const originalNodes = await nodeNames();
    await good('node', 'join', ZONE, '--yes', '--detach');
    await until('the machine', 120, async () =>
      (await json<{ steps: { step: string; state: string }[] }>('op', 'show', JOIN)).steps.some(
        ({ step, state }) => step.endsWith('/instance') && state === 'done',
      ),
    );
    await good('op', 'abort', JOIN, '--yes');
    const ended = await run('op', 'show', JOIN, '--follow', '--json');
    assert.match(ended.stdout, /Aborted; everything was undone/);
    assert.deepEqual(await nodeNames(), originalNodes);
    assert.deepEqual(withoutReports(await listResources()), withoutReports(initial));
  });

  test('a powered-off worker that has a pod is removed', async (t) => {
    await good('node', 'join', ZONE, '--yes');
    await serveOn(WORKER_SLOT);
    const machine = await worker();
    await powerCut(machine);
    await measured(t, REMOVE, 'node', 'remove', ZONE, WORKER, '--yes');
    await kubectl(border, 'delete', 'deployment/kept');
    // The reports of machines from earlier joins are still in the store.
    assert.deepEqual(withoutReports(await listResources()), withoutReports(initial));
    assert.equal((await nodeNames()).length, 2);
  });

  /** A web server that runs on one worker only. */
  async function serveOn(slot: string): Promise<void> {
    const script = 'mkdir -p /tmp/w && echo hello >/tmp/w/index.html && exec httpd -f -p 8080 -h /tmp/w';
    const args = ['--image=zonewright.dev/busybox:1', '--replicas=0', '--', 'sh', '-c', script];
    await kubectl(border, 'create', 'deployment', 'kept', ...args);
    const nodeSelector = { 'zonewright.dev/slot': slot };
    const spec = { replicas: 1, template: { spec: { nodeSelector, terminationGracePeriodSeconds: 1 } } };
    await kubectl(border, 'patch', 'deployment', 'kept', '-p', JSON.stringify({ spec }));
    await kubectl(border, 'rollout', 'status', 'deployment/kept', '--timeout=60s');
  }

  /** Applies services from a file of this text. */
  async function applyServices(text: string, ...more: string[]): Promise<void> {
    const file = join(folder, 'services.yml');
    writeFileSync(file, text);
    await good('service', 'apply', file, '--zone', ZONE, '--yes', '--soak', '1s', ...more);
  }

  /** Starts an instance on each worker and sends them requests that outlast a drain that would not wait for them. */
  async function startSlowRequests(): Promise<readonly Promise<string>[]> {
    await applyServices(SLOW_SERVICE);
    const { items } = JSON.parse(
      await kubectl(border, 'get', 'pods', '-l', 'zonewright.dev/service=report', '-o', 'json'),
    ) as {
      items: { spec: { nodeName: string } }[];
    };
    const { id } = await worker();
    assert.ok(
      items.some(({ spec }) => spec.nodeName.startsWith(id)),
      `an instance on ${WORKER}`,
    );
    const ask = async () => {
      const answer = await fetch(`http://${border.publicIp}/report`, {
        headers: { host: 'any.example.com' },
      });
      return answer.text();
    };
    return Array.from({ length: 9 }, ask);
  }

  const addresses = async (): Promise<string[]> =>
    (await kubectl(border, 'get', 'pod', '-l', 'app=kept', '-o', 'jsonpath={.items[*].status.podIP}')).split(
      ' ',
    );

  interface NodeObject {
    readonly metadata: { readonly annotations?: Readonly<Record<string, string>> };
    readonly spec: { readonly unschedulable?: boolean };
  }
  const nodeOf = async ({ id }: Machine) =>
    JSON.parse(await kubectl(border, 'get', 'node', `${id}.worker.zone.local`, '-o', 'json')) as NodeObject;
});

/** Terminates a workflow as a user would in the Temporal UI, so no undo step runs. */
async function terminateOperation(id: string): Promise<void> {
  const client = await connectTemporal(loadContext('sandbox'));
  try {
    await client.workflow.getHandle(id).terminate('by the test');
  } finally {
    await client.connection.close();
  }
}

async function terminate(id: string): Promise<void> {
  const ec2 = new EC2Client(loadContext('sandbox').aws);
  try {
    await ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] }));
  } finally {
    ec2.destroy();
  }
}
