/**
 * Another AWS emulator, which shares no code with ours, is asked the same: all that a zone's network and roles are made with, and
 * unmade. Where it answers otherwise, AWS's pages say who is right; a difference that is not settled yet fails.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { freePort } from '../../clients/access/free-port.ts';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import { layersOf, resolveOutputs, type Refs } from '../../domain/plan.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { obtain } from '../../toolchain/index.ts';
import { planOf } from '../domain/zone-fixtures.ts';
import { ADMIN, end, REGION, run } from '../sandbox/aws-front.ts';
import { skipWithout } from '../optional-tools.ts';
import { startCloud } from './emulator.ts';
import { readCalls, replay } from './replayed-calls.ts';
import { effectRunner, persist, someOwner, untilSettled, type Runner } from './run-effect.ts';
import { SETTLED } from './settled-differences.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-opinion-'));
const file = join(folder, 'calls.jsonl');
after(() => rmSync(folder, { recursive: true }));

const MACHINES = /^(machines|pki|dns|discovery)\//;
type AnyRunner = Runner & { readonly ready: (input: HandlerInput) => Promise<void> };

const skip = await skipWithout('ministack');

test(
  'a zone is made and unmade, and another emulator answers the same, but for what is settled',
  { skip },
  async () => {
    process.env['ZONEWRIGHT_RECORD'] = file;
    const cloud = await startCloud();
    delete process.env['ZONEWRIGHT_RECORD'];
    try {
      await makeAndUnmake(createAwsHandlers(cloud.clients, { bucket: 'store' }) as never);
    } finally {
      await cloud.stop();
    }

    const port = await freePort();
    const env = { GATEWAY_PORT: String(port), MINISTACK_REGION: REGION, LOG_LEVEL: 'ERROR' };
    const other = await run(await obtain('ministack'), [], env, port);
    const endpoint = `http://127.0.0.1:${port}`;
    const clients = createAwsClients({
      region: REGION,
      endpoint,
      credentials: ADMIN,
      requestTimeoutMs: 20_000,
    });
    try {
      const differences = [...new Set(await replay(readCalls(file), clients, 500))];
      const isSettled = (found: string): boolean =>
        SETTLED.some(({ difference }) =>
          difference instanceof RegExp ? difference.test(found) : difference === found,
        );
      assert.deepEqual(
        differences.filter((one) => !isSettled(one)),
        [],
      );
      // Some of them show only when a call comes at the right moment.
      assert.ok(differences.some(isSettled));
    } finally {
      for (const client of Object.values(clients)) client.destroy();
      await end(other);
    }
  },
);

async function makeAndUnmake(effects: Record<string, never>): Promise<void> {
  const refs = new Map<string, { readonly id: string }>();
  const undo: (() => Promise<void>)[] = [];
  const steps = planOf().steps.filter(({ step }) => !MACHINES.test(step));
  for (const planned of layersOf(steps).flat()) {
    const { step, kind, plan } = planned;
    const runner = effectRunner(kind as Kind, effects[kind] as never) as unknown as AnyRunner;
    const input = { owner: someOwner(step), plan: resolveOutputs(plan, refs as Refs) } as HandlerInput;
    const known = await persist(runner, input);
    await untilSettled(() => runner.ready({ ...input, known } as HandlerInput));
    refs.set(step, known);
    undo.push(() => untilSettled(() => runner.delete({ ...input, known } as HandlerInput)));
  }
  for (const one of undo.reverse()) await one();
}
