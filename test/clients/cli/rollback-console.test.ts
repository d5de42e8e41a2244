/** A rollback saves an instance's console output, and the CLI finds it after EC2 has forgotten the instance. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { EC2Client } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { savingConsoleOnRollback } from '../../../activities/machine/rollback-console.ts';
import { BootLogs, findBootedMachine } from '../../../clients/access/boot-logs.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import type { RefOf } from '../../../domain/resources/index.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { inActivity, uniqueOwner } from '../../activities/run-handler.ts';
import { BUCKET, openTestStore, type TestStore } from '../../machine/stand-ins.ts';

let store: TestStore;
before(async () => {
  store = await openTestStore();
});
after(() => store[Symbol.asyncDispose]());

/** An instance type that has no latest output. */
const ec2With = (output: string | Error) =>
  ({
    send: async ({ input }: { readonly input: { readonly Latest?: boolean } }) => {
      if (output instanceof Error) throw output;
      if (input.Latest)
        throw Object.assign(new Error('not Nitro'), { name: 'UnsupportedOperation', $metadata: {} });
      return { Output: Buffer.from(output).toString('base64') };
    },
  }) as unknown as EC2Client;

/** Deletes an instance in the operation that launched it, unless `launchedBy` names another. */
async function remove(
  machine: string,
  id: string,
  output: string | Error,
  launchedBy?: string,
): Promise<void> {
  const terminated: string[] = [];
  const inner = { remove: async (ref: { readonly id: string }) => void terminated.push(ref.id) };
  const handler = savingConsoleOnRollback(
    inner as never,
    { ec2: ec2With(output), s3: store.client },
    { bucket: BUCKET },
  );
  await inActivity(() => {
    const { info, cancellationSignal: signal } = Context.current();
    const operation = `${launchedBy ?? info.workflowExecution?.workflowId}.0123abcd`;
    const owner = { ...uniqueOwner(`machines/${machine}/instance`), operation };
    return handler.remove({ id } as RefOf<'instance'>, undefined, { owner, signal });
  });
  assert.deepEqual(terminated, [id]);
}

function logsOf(output: string): BootLogs {
  const context = {
    store: { bucket: BUCKET },
    environment: { domain: 'prod.example.com' },
  } as ZonewrightContext;
  const logs = new BootLogs({ ec2: ec2With(output), s3: store.client }, context);
  logs.instancesOf = async () => [];
  return logs;
}
const find = (name: string, zone = 'zone03') =>
  findBootedMachine(logsOf(''), { zone, made: [] } as unknown as ZoneManifest, name);

test('the first copy is kept, without secrets, and found by machine name or instance id', async () => {
  await remove('director-0', 'i-0a', 'Kernel panic\r\nproxy http://me:secret@proxy\r\n');
  await remove('director-0', 'i-0a', 'Powering off\r\n');
  const key = (await logsOf('').rolledBack('zone03'))[0]?.key ?? '';
  assert.doesNotMatch(await store.get(key), /secret/);
  for (const name of ['director-0', 'i-0a'])
    assert.deepEqual(await logsOf('').savedConsole(await find(name)), [
      'Kernel panic',
      'proxy http://***@proxy',
    ]);
  await assert.rejects(find('director-0', 'zone04'), /Cannot find node "director-0" in zone "zone04"/);
});

test('nothing is saved when another operation removes the machine, or if EC2 refuses; both still terminate it', async () => {
  await remove('worker-1', 'i-0b', 'booted\n', 'create-zone03');
  await remove('worker-2', 'i-0c', new Error('UnauthorizedOperation'));
  for (const name of ['worker-1', 'worker-2']) await assert.rejects(find(name), /Cannot find node/);
});

test('console output loses its colours and redrawn lines, and an unfinished line is held back', async () => {
  const logs = logsOf('[ *  ] waiting\r[\u001B[0;32m  OK  \u001B[0m] Started\r\n\r\nlogin: ');
  const machine = { zone: 'zone03', machine: 'worker-0', instanceId: 'i-0d' };
  assert.deepEqual(await logs.console(machine, false), ['[  OK  ] Started']);
  assert.deepEqual(await logs.console(machine, true), ['[  OK  ] Started', 'login:']);
});
