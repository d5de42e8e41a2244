import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { completePlaceholder } from '../../../clients/cli/shell/completion.ts';
import { queryServiceDiscoveryState } from '../../../planning/zones/inspect.ts';
import { zonewright, type CliResult } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { ToyOperations, type ToyRun } from './toy-operations.ts';
import { untilValue } from '../../waiting.ts';

let toys: ToyOperations;
before(async () => {
  toys = await ToyOperations.open();
});
after(() => toys.close());

const op = (...args: string[]): Promise<CliResult> => runWithEnv(toys.env, 'op', ...args);
/** Runs `op` as a child process, to capture its live progress output. */
const opProcess = (...args: string[]): Promise<CliResult> => zonewright(['op', ...args], { env: toys.env });

async function json<T>(...args: string[]): Promise<T> {
  const { code, stdout, stderr } = await op(...args, '--json');
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout) as T;
}

interface List {
  readonly operations: readonly {
    readonly id: string;
    readonly operation: string;
    readonly state: string;
    readonly zone: string;
    readonly actor: string;
    readonly endedAt?: string;
  }[];
}

interface Question {
  readonly explanation: { readonly state: string; readonly question?: { readonly id: string } };
}

/** Waits for the operation's first workflow task. Until then there is nothing to explain, and a query blocks. */
const waitUntilStarted = (run: ToyRun) => run.handle.query('explain');

/** Waits until `op explain` reports this state. */
async function waitForState(run: ToyRun, state: string): Promise<Question['explanation']> {
  await waitUntilStarted(run);
  const deadline = Date.now() + 20_000;
  for (;;) {
    const { explanation } = await json<Question>('explain', run.id);
    if (explanation.state === state) return explanation;
    assert.ok(Date.now() < deadline, `still ${explanation.state}`);
  }
}

test('op list filters open operations by zone and state, and --all includes finished ones', async () => {
  const asking = await toys.start({ zone: 'zone11', approval: true });
  await waitForState(asking, 'blocked');
  const ended = await toys.start({ zone: 'zone12' });
  await ended.handle.result();
  const open = (await json<List>('list', '--zone', 'zone11')).operations;
  assert.deepEqual(
    open.map(({ id, state, zone, actor }) => [id, state, zone, actor]),
    [[asking.id, 'blocked', 'zone11', 'alice']],
  );
  assert.deepEqual((await json<List>('list', '--zone', 'zone12')).operations, []);
  const [all] = (await json<List>('list', '--zone', 'zone12', '--all')).operations;
  assert.equal(all?.state, 'done');
  assert.ok(all?.endedAt);
  Object.assign(process.env, toys.env);
  assert.ok((await completePlaceholder('operation', {})).includes(asking.id), 'offered by completion');
  assert.deepEqual(await completePlaceholder('choice', { operation: asking.id }), ['approve', 'reject']);
  const text = await op('list', '--state', 'blocked');
  assert.match(text.stdout, /^ID +TYPE +ZONE +STATE +ACTOR/);
  assert.match(text.stdout, new RegExp(`^${asking.id} +ToyZone +zone11 +blocked +alice`, 'm'));
  assert.match(
    text.stderr,
    /https:\/\/temporal\.example\.com\/namespaces\/default\/workflows\?query=ZonewrightState/,
  );
  await op('reject', asking.id);
});

test('op explain shows a question, which can be answered only once', async () => {
  const run = await toys.start({ approval: true });
  await waitForState(run, 'blocked');
  const explained = await op('explain', run.id);
  assert.match(explained.stdout, /^ToyZone-\d+ \(ToyZone\): blocked, asks: Make the toy zone\?/);
  assert.match(explained.stdout, /answer with: zonewright op decide ToyZone-\d+ <approve\|reject>/);
  assert.match(
    explained.stdout,
    /^if unanswered by \d{4}-\d\d-\d\d [\d:]{8} UTC \(in (23 h 59|24 h 0) min\): reject$/m,
  );
  const wrong = await op('decide', run.id, 'maybe');
  assert.equal(wrong.code, 2);
  assert.match(
    wrong.stderr,
    /^error: Cannot decide "maybe" for "ToyZone-\d+": the operation asks ".*"\n {2}expected: one of approve, reject$/m,
  );
  const approved = await op('approve', run.id, '--reason', 'looks right');
  assert.equal(approved.code, 0, approved.stderr);
  await run.handle.result();
  const late = await op('approve', run.id);
  assert.equal(late.code, 3);
  assert.match(
    late.stderr,
    /^error: Cannot decide "approve" for "ToyZone-\d+": it has ended \(done\); carol@example\.com decided "approve" at \d\d:/,
  );
  const { explanation } = await json<{ explanation: { decisions: { actor: string; reason: string }[] } }>(
    'explain',
    run.id,
  );
  assert.deepEqual(
    explanation.decisions.map(({ actor, reason }) => [actor, reason]),
    [['carol@example.com', 'looks right']],
  );
});

test('an operation can be paused and resumed, but not paused twice or resumed while running', async () => {
  let release = (): void => {};
  const run = await toys.start({}, (cloud) => {
    const held = cloud.hold('vpc.create vpc');
    release = () => held.release();
  });
  assert.equal((await op('resume', run.id)).code, 3);
  assert.equal((await op('pause', run.id, '--reason', 'lunch')).code, 0);
  const again = await op('pause', run.id);
  assert.equal(again.code, 3);
  assert.match(again.stderr, /paused already by carol@example\.com/);
  assert.match((await op('explain', run.id)).stdout, /paused by carol@example\.com at .*: lunch/);
  release();
  assert.equal((await op('resume', run.id)).code, 0);
  await run.handle.result();
});

test('op abort needs --yes without a terminal, and ends the operation as aborted', async () => {
  const run = await toys.start({ approval: true });
  await waitForState(run, 'blocked');
  const unconfirmed = await op('abort', run.id);
  assert.equal(unconfirmed.code, 2);
  assert.match(unconfirmed.stderr, /expected: --yes/);
  const aborted = await op('abort', run.id, '--yes');
  assert.equal(aborted.code, 0, aborted.stderr);
  await assert.rejects(run.handle.result());
  const shown = await json<{ operation: { state: string } }>('show', run.id);
  assert.equal(shown.operation.state, 'aborted');
  const outcomes = async (outcome: string) =>
    (await json<List>('list', '--outcome', outcome)).operations.map(({ id }) => id);
  assert.ok((await outcomes('aborted')).includes(run.id));
  assert.ok(!(await outcomes('failed')).includes(run.id));
});

test('each run of an operation is found by its own name', async () => {
  const runs: string[] = [];
  let ended = '';
  const workflowId = 'ToyZone-again';
  for (const actor of ['alice', 'bob']) {
    const run = await toys.start(
      { actor, reason: `as ${actor} wants`, zone: 'zone13' },
      undefined,
      workflowId,
    );
    await run.handle.result();
    const [last] = (await json<List>('list', '--zone', 'zone13', '--actor', actor, '--all')).operations;
    runs.push(last?.operation ?? '');
    ended ||= last?.endedAt?.slice(11, 19) ?? '';
  }
  const [first = '', second = ''] = runs;
  assert.match(first, /^ToyZone-again\.[0-9a-f]{8}$/);
  assert.match((await op('explain', first)).stdout, /^started by alice: as alice wants$/m);
  assert.match((await op('show', first)).stdout, /^started by alice: as alice wants\n✓ vpc/m);
  assert.match((await op('show', workflowId)).stdout, /^started by bob: as bob wants$/m);
  const followed = await opProcess('show', first, '--follow');
  assert.match(followed.stdout, /^machine: /m);
  // Each step shows its own time, not the time of this command.
  const [, stamp = '~'] = /^([\d:]{8}) ✓ vpc/m.exec(followed.stderr) ?? [];
  assert.ok(stamp <= ended, `${stamp} > ${ended}`);
  assert.equal((await op('show', `${workflowId}.00000000`)).code, 2);
  assert.notEqual(first, second);
});

test('op list filters by time, and refuses an invalid type, time or outcome', async () => {
  const run = await toys.start({ zone: 'zone14' });
  await run.handle.result();
  const ids = async (...args: string[]) =>
    (await json<List>('list', '--zone', 'zone14', ...args)).operations.map(({ id }) => id);
  assert.deepEqual(await ids('--since', '1h'), [run.id]);
  assert.deepEqual(await ids('--since', '1ms'), []);
  assert.deepEqual(await ids('--until', '1h'), []);
  assert.deepEqual(await ids('--until', '2999-01-01'), [run.id]);
  for (const args of [
    ['--type', 'Bogus'],
    ['--outcome', 'maybe'],
    ['--since', 'yesterday'],
  ])
    assert.equal((await op('list', ...args)).code, 2, args.join(' '));
  assert.match((await op('list', '--type', 'NodeJoi')).stderr, /did you mean "NodeJoin"/);
});

test('a zone query that no worker picks up fails with the name of the task queue', async () => {
  await assert.rejects(queryServiceDiscoveryState(toys.client, 'zone03'), {
    message: 'No Temporal worker is polling task queue "zonewright"',
  });
  const left = () => toys.client.workflow.count("TemporalNamespaceDivision = 'zonewright-query'");
  await untilValue(left, ({ count }) => count === 0);
});

test('op show lists the steps with their durations and the resources that they created', async () => {
  const run = await toys.start();
  await run.handle.result();
  const { code, stdout } = await op('show', run.id);
  assert.equal(code, 0);
  assert.match(stdout, /^ToyZone-\d+\.[0-9a-f]{8} {2}ToyZone {2}done/);
  assert.match(stdout, /^✓ vpc {2}creating VPC 172\.16\.0\.0\/23 {2}[\d.]+ s {2}\S+$/m);
  const { steps } = await json<{ steps: { step: string; state: string }[] }>('show', run.id);
  assert.deepEqual(new Set(steps.map(({ state }) => state)), new Set(['done']));
  assert.equal(steps.length, 6);
});

test('--follow --json prints progress on stderr and one result document on stdout', async () => {
  const run = await toys.start();
  const { code, stdout, stderr } = await opProcess('show', run.id, '--follow', '--json');
  assert.equal(code, 0, stderr);
  const outcome = JSON.parse(stdout) as { state: string; operation: string; result: { machine: string } };
  assert.equal(outcome.state, 'done');
  assert.equal(outcome.operation, run.id);
  assert.ok(outcome.result.machine);
  assert.match(stderr, /✓ machine {2}launching machine toy/);
  const { runId } = await run.handle.describe();
  const link = `https://temporal.example.com/namespaces/default/workflows/${run.id}/${runId}/user-metadata`;
  assert.ok(stderr.startsWith(`${run.id}  ${link}\n`), stderr);
});

test('following stops with exit code 4 when --wait expires, and the operation keeps running', async () => {
  const run = await toys.start({ approval: true });
  const { code, stderr } = await opProcess('show', run.id, '--follow', '--wait', '4s');
  assert.equal(code, 4);
  assert.match(stderr, /asks: Make the toy zone\?/);
  assert.match(
    stderr,
    /ToyZone-\d+ is still running; follow it with: zonewright op show ToyZone-\d+ --follow/,
  );
  assert.equal((await run.handle.describe()).status.name, 'RUNNING');
  await op('reject', run.id);
});

test('on a terminal the steps are drawn in place, in colour unless NO_COLOR is set', async () => {
  const main = join(import.meta.dirname, '../../../clients/cli/main.ts');
  const draw = async (env) => {
    const run = await toys.start();
    const command = `${process.execPath} ${main} op show ${run.id} --follow`;
    const { stdout } = await promisify(execFile)(
      'script',
      ['--quiet', '--return', '--command', command, '/dev/null'],
      {
        env: { ...process.env, ...toys.env, TERM: 'xterm', ...env },
      },
    );
    return stdout;
  };
  const colourful = await draw({ NO_COLOR: undefined });
  const escape = String.fromCharCode(27);
  assert.ok(colourful.includes(`${escape}[32m✓${escape}[39m machine`), colourful);
  assert.ok(colourful.includes(`${escape}[2K`));
  const plain = await draw({ NO_COLOR: '1' });
  assert.ok(plain.includes('✓ machine  launching machine toy'), plain);
  assert.ok(!plain.includes(`${escape}[32m`));
});

test('Ctrl-C detaches and never aborts', async () => {
  const run = await toys.start({ approval: true });
  await waitForState(run, 'blocked');
  const main = join(import.meta.dirname, '../../../clients/cli/main.ts');
  const child = spawn(process.execPath, [main, 'op', 'show', run.id, '--follow'], {
    env: { ...process.env, ...toys.env },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
  while (!stderr.includes('asks:')) await once(child.stderr, 'data');
  child.kill('SIGINT');
  const [code] = (await once(child, 'close')) as [number];
  assert.equal(code, 4);
  assert.match(stderr, /is still running; follow it with/);
  assert.equal((await waitForState(run, 'blocked')).state, 'blocked');
  await op('reject', run.id);
});

test('following exits with 1 and the error for a failed operation, and with 3 for a rejected one', async () => {
  const fault = { type: 'CloudRefused', retryable: false };
  const run = await toys.start({ onFailure: 'roll-back' }, (cloud) => cloud.fail('role.create role', fault));
  const failed = await opProcess('show', run.id, '--follow', '--json');
  assert.equal(failed.code, 1);
  const outcome = JSON.parse(failed.stdout) as { state: string; error: { type: string } };
  assert.deepEqual([outcome.state, outcome.error.type], ['failed', 'CloudRefused']);
  assert.match(failed.stderr, /everything was undone/);
  const declined = await toys.start({ approval: true });
  await waitForState(declined, 'blocked');
  await op('reject', declined.id);
  assert.equal((await opProcess('show', declined.id, '--follow')).code, 3);
});

test('without a worker, op explain shows the last reported status and a decision is queued', async () => {
  const run = await toys.start({ approval: true });
  await waitForState(run, 'blocked');
  await toys.stopWorker();
  try {
    const { code, stdout } = await op('explain', run.id);
    assert.equal(code, 0);
    assert.match(stdout, /blocked, asks: Make the toy zone\?/);
    assert.match(
      stdout,
      /^No Temporal worker on task queue "[\w-]+" responded; this is the last reported status\.$/m,
    );
    const late = await op('approve', run.id);
    assert.equal(late.code, 4);
    assert.match(
      late.stderr,
      /^error: "decide" for "ToyZone-\d+" is queued: no Temporal worker on task queue "[\w-]+" has picked it up yet\n {2}expected: a running Temporal worker/,
    );
  } finally {
    await toys.startWorker();
  }
  await run.handle.result();
});

test('a terminated operation is listed as terminated and shows the termination reason', async () => {
  const run = await toys.start({ zone: 'zone15', approval: true });
  await waitForState(run, 'blocked');
  await run.handle.terminate('the zone is gone');
  await assert.rejects(run.handle.result());
  const listed = async (...args: string[]) =>
    (await json<List>('list', '--zone', 'zone15', ...args)).operations.map(({ id }) => id);
  const deadline = Date.now() + 10_000;
  while ((await listed('--state', 'blocked')).length > 0) assert.ok(Date.now() < deadline);
  assert.deepEqual(await listed('--outcome', 'terminated'), [run.id]);
  const { stdout } = await op('explain', run.id);
  assert.match(stdout, /^ToyZone-\d+ \(ToyZone, zone zone15\): failed, the zone is gone$/m);
  assert.doesNotMatch(stdout, /answer with|you can/);
  const shown = await op('show', run.id);
  assert.match(shown.stdout, /^ToyZone-\d+\.[0-9a-f]{8} {2}ToyZone {2}terminated/);
  assert.match(shown.stdout, /^error: the zone is gone$/m);
  const refused = await op('approve', run.id);
  assert.equal(refused.code, 3);
  assert.match(refused.stderr, /it has ended \(failed\)$/m);
});

test("op explain reports a step's task queue that has no worker, even while the workflow worker responds", async () => {
  const run = await toys.startToy('ToyAdmission', { zone: 'zone08.toy' });
  await waitUntilStarted(run);
  const deadline = Date.now() + 20_000;
  for (;;) {
    const { unpolled } = await json<{ unpolled: string[] }>('explain', run.id);
    if (unpolled.length > 0) break;
    assert.ok(Date.now() < deadline);
  }
  const { stdout } = await op('explain', run.id);
  assert.match(
    stdout,
    /^No Temporal worker is polling task queue "zonewright-zone-zone08\.toy": its tasks will wait/m,
  );
  await run.handle.terminate();
});

test('an unknown operation is refused', async () => {
  for (const verb of ['show', 'explain', 'pause']) {
    const { code, stderr } = await op(verb, 'nothing-like-it');
    assert.equal(code, 2, verb);
    assert.match(stderr, /^error: Cannot find operation "nothing-like-it"/);
  }
});

test('an unreachable Temporal server is reported with its address and the cause', async () => {
  toys.writeContext('127.0.0.1:1', 'nobody');
  const { code, stderr } = await zonewright(['op', 'list'], {
    env: { ...toys.env, ZONEWRIGHT_CONTEXT: 'nobody' },
  });
  assert.equal(code, 2);
  assert.match(stderr, /^error: Cannot reach Temporal at "127\.0\.0\.1:1" \(context "nobody"\)/);
  assert.match(stderr, /because: .*ECONNREFUSED/);
});
