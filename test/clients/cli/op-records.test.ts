import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { waitForQuestion } from '../../workflows/toy-runtime.ts';
import { zonewright, type CliResult } from './cli.ts';
import { ToyOperations } from './toy-operations.ts';

const BUCKET = 'cli-op-records';

let cloud: Cloud;
let toys: ToyOperations;
before(async () => {
  [cloud, toys] = await Promise.all([startCloud(), ToyOperations.open()]);
  await cloud.bucket(BUCKET);
  toys.writeContext(undefined, 'toy', {
    aws: { region: REGION, endpoint: cloud.front.url },
    store: { bucket: BUCKET },
  });
});
after(async () => {
  await Promise.all([cloud.stop(), toys.close()]);
});

const op = (...args: string[]): Promise<CliResult> => {
  const { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY } = ADMIN;
  return zonewright(['op', ...args], { env: { ...toys.env, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } });
};

/** Stores an operation record, as a finished operation would. */
async function storeRecord(workflowId: string, run: string, outcome: string): Promise<void> {
  const operation = `${workflowId}.${run}`;
  const at = (second: number): string => `2030-01-01T00:00:0${second}.000Z`;
  const content = {
    operation,
    workflowId,
    type: 'ToyZone',
    input: { actor: 'alice', zone: 'zone03.toy' },
    startedAt: at(0),
    endedAt: at(9),
    outcome,
    error: 'no capacity',
    steps: [
      {
        step: 'vpc',
        summary: 'creating VPC',
        state: 'undone',
        startedAt: at(1),
        endedAt: at(3),
        made: 'vpc-1',
      },
    ],
  };
  const Key = `operations/${operation}/1.json`;
  await cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body: JSON.stringify(content) }));
}

test('an operation that Temporal no longer has is shown and listed from its record', async () => {
  await storeRecord('make-zone03', 'aaaaaaaa', 'rolled back');
  const { code, stdout, stderr } = await op('show', 'make-zone03');
  assert.equal(code, 0, stderr);
  assert.match(
    stdout,
    /^make-zone03\.aaaaaaaa {2}ToyZone {2}failed {2}9\.0 s\nstarted by alice\n− vpc {2}creating VPC {2}2\.0 s {2}vpc-1$/m,
  );
  assert.match(
    stdout,
    /^read from the zone store: Temporal no longer has this operation\nerror: no capacity$/m,
  );
  assert.match(
    (await op('list', '--all')).stdout,
    /^make-zone03\.aaaaaaaa +ToyZone +zone03\.toy +failed +alice/m,
  );
  assert.match(
    (await op('explain', 'make-zone03.aaaaaaaa')).stdout,
    /^make-zone03\.aaaaaaaa \(ToyZone, zone zone03\.toy\): failed, rolled back: no capacity$/m,
  );
  assert.equal((await op('list', '--actor', 'bob', '--all')).stdout, 'No operations\n');
});

test('a terminated operation is shown from its record if no worker responds', async () => {
  const run = await toys.start({ approval: true });
  await waitForQuestion(run);
  const { runId } = await run.handle.describe();
  await storeRecord(run.id, runId.slice(-8), 'terminated');
  await run.handle.terminate('enough');
  await toys.stopWorker();
  try {
    const { code, stdout, stderr } = await op('show', run.id);
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^read from the zone store: no Temporal worker is responding$/m);
    const [listed, ...twice] = (await op('list', '--all')).stdout
      .split('\n')
      .filter((line) => line.includes(run.id));
    assert.match(listed ?? '', /terminated/);
    assert.deepEqual(twice, []);
  } finally {
    await toys.startWorker();
  }
});

test('op show --json of a finished operation has the same fields if no worker responds', async () => {
  const run = await toys.start();
  const result: unknown = await run.handle.result();
  await storeRecord(run.id, (await run.handle.describe()).runId.slice(-8), 'done');
  const show = async (): Promise<Record<string, unknown>> =>
    JSON.parse((await op('show', run.id, '--json')).stdout);
  const { steps: _steps, ...served } = await show();
  assert.deepEqual(served['result'], result);
  await toys.stopWorker();
  try {
    assert.partialDeepStrictEqual(await show(), {
      ...served,
      steps: [{ made: 'vpc-1' }],
      record: { outcome: 'done' },
    });
  } finally {
    await toys.startWorker();
  }
});

test('op export prints every operation as one line of JSON', async () => {
  await storeRecord('make-zone07', 'bbbbbbbb', 'aborted');
  const open = await toys.start({ approval: true });
  await waitForQuestion(open);
  const { code, stdout, stderr } = await op('export');
  assert.equal(code, 0, stderr);
  interface Line {
    readonly operation: string;
    readonly state: string;
    readonly record?: { readonly steps: readonly object[] };
  }
  const lines = stdout.trimEnd().split('\n');
  const all = new Map(lines.map((line) => JSON.parse(line) as Line).map((one) => [one.operation, one]));
  assert.equal(all.size, lines.length);
  assert.equal(all.get('make-zone07.bbbbbbbb')?.state, 'aborted');
  assert.equal(all.get('make-zone07.bbbbbbbb')?.record?.steps.length, 1);
  const { runId } = await open.handle.describe();
  assert.equal(all.get(`${open.id}.${runId.slice(-8)}`)?.state, 'blocked');
  const aborted = (await op('export', '--outcome', 'aborted')).stdout.trimEnd().split('\n');
  assert.equal(aborted.length, 1);
  await open.handle.terminate();
});
