/** How a blocked operation gets its last check into Current Details, and what that costs. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { ApplicationFailure } from '@temporalio/activity';
import { Worker } from '@temporalio/worker';
import { markOperationsLostIfWorkAbandoned } from '../../activities/lock/operation-liveness.ts';
import { causeWatchActivities } from '../../workers/cause-watch.ts';
import { explainOperation } from '../../clients/runs/explain.ts';
import type { LockHolder } from '../../domain/lock/leases.ts';
import { untilValue } from '../waiting.ts';
import { toyBundle } from './toy-bundle.ts';
import { control, failureOf, ToyRuntime, waitForExplanation, type Run } from './toy-runtime.ts';
import type { ToyInput } from './toys-row.ts';

const TOYS = 'test/workflows/toys-signals.ts';
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

const currentDetails = async ({ handle }: Pick<Run, 'handle'>): Promise<string> =>
  (await handle.query<{ currentDetails: string }>('__temporal_workflow_metadata')).currentDetails;
const untilDetails = (run: Pick<Run, 'handle'>, wanted: RegExp): Promise<string> =>
  untilValue(
    () => currentDetails(run),
    (text) => wanted.test(text),
    90,
    200,
  );
const eventsOf = async ({ handle }: Run) => (await handle.fetchHistory()).events ?? [];

const notYet = (message: () => string, nextDelayMs: number) => ({
  type: 'NotYet',
  retryable: true,
  nextDelayMs,
  message,
});

function startParent(toys: ToyRuntime, wait: ToyInput['wait'], pollMs: number): Promise<Run> {
  const trouble = notYet(() => 'exceeded quota', pollMs);
  toys.cloudFor('toy-child', (cloud) => cloud.fail('toy.settled', trouble)).open();
  return toys.start('ToyParent', { wait });
}

suite('over hours', () => {
  let toys: ToyRuntime;
  before(async () => {
    toys = await ToyRuntime.open(TOYS);
    await toys.startKeeper(causeWatchActivities(toys.env.client));
  });
  after(() => toys.close());

  /** Starts an operation whose wait is late after two minutes. Returns it with the length of its history until then. */
  async function startWaiting(message: () => string): Promise<[Run, number]> {
    const wait = { giveUpMs: 100 * HOUR, progressMs: 2 * MINUTE };
    const run = await toys.start('ToyZone', { wait }, (cloud) =>
      cloud.fail('toy.settled', notYet(message, 47_000)),
    );
    await waitForExplanation(run, ({ waits }) => waits[0]?.what === 'the toy to settle');
    return [run, (await eventsOf(run)).length];
  }

  test('counters and ages add no events, and another cause is shown', async (t) => {
    let checks = 0;
    let reason = 'Insufficient cpu';
    // A kubelet writes its back-off as a Go duration.
    const [run, before] = await startWaiting(
      () =>
        `${++checks} of 900 pods: ${reason}, for ${checks} s, back-off ${checks}m20s, at ${new Date().toISOString()}`,
    );
    await toys.env.sleep(HOUR);
    assert.match(
      await currentDetails(run),
      /^\*\*blocked.*\n\n- last check: \d+ of 900 pods: Insufficient cpu/,
    );
    const first = (await eventsOf(run)).length;
    await toys.env.sleep(HOUR);
    const second = (await eventsOf(run)).length;
    t.diagnostic(`events in the first hour: ${first - before}, in the second: ${second - first}`);
    assert.ok(first - before <= 20, `${first - before} events`);
    assert.equal(second, first);

    reason = 'exceeded quota';
    await toys.env.sleep(10 * MINUTE);
    await untilDetails(run, /last check: .*exceeded quota/);
    run.cloud.heal('toy.settled');
    await run.handle.result();
    assert.equal(await currentDetails(run), '**done** — done');
  });

  test('a cause that changes with every check adds ever fewer events', async (t) => {
    let checks = 0;
    const [run, before] = await startWaiting(() => `pod web-${++checks} is not ready`);
    await toys.env.sleep(HOUR);
    const first = (await eventsOf(run)).length;
    await toys.env.sleep(4 * HOUR);
    const later = (await eventsOf(run)).length - first;
    t.diagnostic(`events in the first hour: ${first - before}, in the next four: ${later}`);
    // Usually 39. One more workflow task adds up to three events, and one more change of the cause six.
    assert.ok(first - before <= 42, `${first - before} events`);
    assert.ok(later > 0 && later <= 12, `${later} events`);
    await run.handle.terminate();
  });

  test("a parent shows its child's cause once the child is blocked, and links to the child's Current Details", async () => {
    const run = await startParent(toys, { giveUpMs: 100 * HOUR, progressMs: HOUR }, 47_000);
    await untilDetails(run, /child operation/);
    await toys.env.sleep(30 * MINUTE);
    assert.doesNotMatch(await currentDetails(run), /exceeded quota/);
    await toys.env.sleep(HOUR);
    const text = await untilDetails(run, /- toy-child: last check: exceeded quota/);
    const { runId } = await toys.env.client.workflow.getHandle('toy-child').describe();
    assert.ok(text.includes(`(/namespaces/default/workflows/toy-child/${runId}/user-metadata)`), text);
  });
});

suite('on a real server', () => {
  let toys: ToyRuntime;
  before(async () => {
    toys = await ToyRuntime.openReal([], TOYS);
  });
  after(() => toys.close());

  const wait = { giveUpMs: HOUR, progressMs: 2_000 };
  const startBlocked = async (message: string): Promise<Run> => {
    const run = await toys.start('ToyZone', { wait }, (cloud) =>
      cloud.fail(
        'toy.settled',
        notYet(() => message, 500),
      ),
    );
    await waitForExplanation(run, ({ state }) => state === 'blocked');
    return run;
  };

  test('without a keeper worker, an operation is explained, ends, and leaves the zone lock no abandoned work', async () => {
    const [healed, aborted] = await Promise.all([startBlocked('no room'), startBlocked('no room')]);
    assert.match(await currentDetails(healed), /_Pending Activities_ tab has the latest check/);
    const { explanation, unpolled } = await explainOperation(toys.env.client, healed.workflowId);
    assert.deepEqual([explanation.retries?.map(({ error }) => error), unpolled], [['no room'], []]);
    healed.cloud.heal('toy.settled');
    await healed.handle.result();
    await control(aborted, 'abort');
    assert.equal((await failureOf(aborted)).type, 'Aborted');
    await assertNothingAbandoned(healed);
  });

  async function assertNothingAbandoned({ handle, workflowId }: Run): Promise<void> {
    const holder = {
      operation: 'toy',
      workflowId,
      firstRunId: (await handle.describe()).runId,
    } as LockHolder;
    const lives = await markOperationsLostIfWorkAbandoned(
      toys.env.client,
      [holder],
      new Map([['toy', 'ended']]),
      HOUR,
    );
    assert.equal(lives.get('toy'), 'ended');
  }

  test('a watch that fails or hangs does not hold up the operation', async () => {
    const began = Promise.withResolvers<void>();
    const released = Promise.withResolvers<never>();
    await toys.startKeeper({ 'cause.watch': () => (began.resolve(), released.promise) });
    const hung = await startBlocked('no room');
    await began.promise;
    hung.cloud.heal('toy.settled');
    await hung.handle.result();
    await assertNothingAbandoned(hung);

    released.reject(ApplicationFailure.nonRetryable('broken'));
    const failed = await startBlocked('no room');
    await untilValue(
      () => eventsOf(failed),
      (events) => events.some((one) => one.activityTaskFailedEventAttributes),
    );
    failed.cloud.heal('toy.settled');
    await failed.handle.result();
  });

  test('the cause is copied without passwords, container logs or Markdown, and the history replays', async () => {
    await toys.startKeeper(causeWatchActivities(toys.env.client));
    const run = await startBlocked('[click](https://ada:hunter2@example.com) <b>\nTOKEN=from-the-log');
    const text = await untilDetails(run, /last check/);
    assert.match(text, /- last check: \\\[click\\\]\\\(https\\:.*example\.com\) \\<b\\>\n/);
    const results = (await eventsOf(run)).flatMap(
      (one) => one.activityTaskCompletedEventAttributes?.result?.payloads ?? [],
    );
    assert.doesNotMatch(
      text + results.map(({ data }) => Buffer.from(data ?? [])).join(),
      /hunter2|from-the-log/,
    );
    const { retries } = (await explainOperation(toys.env.client, run.workflowId)).explanation;
    assert.deepEqual(
      retries?.map(({ activity }) => activity),
      ['toy.settled'],
    );
    run.cloud.heal('toy.settled');
    await run.handle.result();
    await Worker.runReplayHistory({ workflowBundle: await toyBundle(TOYS) }, await run.handle.fetchHistory());
  });

  test('a zone whose Temporal worker is down is named as the cause', async () => {
    const run = await toys.start('ToyWaitInZone');
    await untilDetails(
      run,
      /^\*\*blocked.*\n\n- No Temporal worker is polling task queue "zonewright-zone-zone03"/,
    );
    await run.handle.terminate();
  });

  test("the explanation of a parent has its blocked child's last check", async () => {
    const run = await startParent(toys, wait, 500);
    const read = async () => (await explainOperation(toys.env.client, run.workflowId)).explanation.progress;
    assert.deepEqual(await untilValue(read, (lines) => lines?.length === 2), [
      'toy-child waits for the toy to settle',
      'toy-child: last check: exceeded quota',
    ]);
  });
});
