/** How long the commands that start the control plane wait for its machine. Each poll takes one minute of a fake clock. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { waitForHealth } from '../../clients/control-plane/health-wait.ts';
import { UPGRADE_REFUSAL } from '../../domain/release.ts';

interface Minute {
  readonly problem?: string;
  readonly log?: readonly string[];
  readonly restarts?: number;
}

async function play(
  t: TestContext,
  at: (minute: number) => Minute,
): Promise<[outcome: string, minute: number]> {
  let minute = 0;
  t.mock.method(performance, 'now', () => minute * 60_000);
  async function readStatus() {
    const { problem, restarts = 0 } = at(++minute);
    const healthy = problem === undefined || minute > 200;
    return { healthy, problems: healthy ? [] : [problem], restarts, instanceState: 'running' };
  }
  const machine = { readStatus, readLog: async () => at(minute).log ?? [], progress: () => undefined };
  const outcome = await waitForHealth(machine, 0).then(
    () => 'healthy',
    (error: Error) => error.message,
  );
  return [outcome, minute];
}

const STARTING = 'serve is starting';

test('a start whose steps take nine minutes each succeeds', async (t) => {
  const steps = [
    'the instance is pending',
    'the machine has not reported yet',
    STARTING,
    'slack is starting',
  ];
  assert.deepEqual(await play(t, (minute) => ({ problem: steps[Math.floor(minute / 9)] })), ['healthy', 36]);
});

test('an instance that the upgrade rule keeps waiting ends the wait at once, with its reason', async (t) => {
  const refusal = `${UPGRADE_REFUSAL} 0.7.0 to 0.8.0 yet.`;
  assert.deepEqual(await play(t, (minute) => ({ problem: minute < 2 ? STARTING : refusal })), [refusal, 2]);
});

test('each process of "serve" that begins to log is progress, and its further lines are not', async (t) => {
  const logAt = (minute: number) =>
    (minute < 8 ? [] : minute < 16 ? ['temporal'] : ['temporal', 'workers']).map(
      (name) => `2027-01-01T00:00:00.000Z [serve] [${name}] line ${minute}`,
    );
  assert.deepEqual(await play(t, (minute) => ({ problem: STARTING, log: logAt(minute) })), [
    `The control plane is not healthy: ${STARTING}`,
    26,
  ]);
});

for (const [title, at, expected] of [
  ['stays in one step', () => ({ problem: STARTING }), 11],
  [
    'alternates between two steps',
    (minute) => ({ problem: minute % 2 ? STARTING : 'metrics is starting' }),
    13,
  ],
  ['has an ever new error', (minute) => ({ problem: `request ${minute} failed` }), 10],
  ['restarts three times', (minute) => ({ problem: STARTING, restarts: minute }), 3],
] satisfies [string, (minute: number) => Minute, number][])
  test(`a machine that ${title} fails`, async (t) => {
    const [outcome, minute] = await play(t, at);
    assert.match(outcome, /is not healthy/);
    assert.equal(minute, expected);
  });
