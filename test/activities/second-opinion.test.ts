/**
 * Replays the calls that create and delete a zone's network and roles against an independent AWS emulator. Any
 * difference fails the test until it has been checked against the AWS documentation and listed as known.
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
  'an independent emulator gives the same responses for creating and deleting a zone, except for known differences',
  { skip },
  async () => {
    process.env['ZONEWRIGHT_RECORD'] = file;
    const cloud = await startCloud();
    delete process.env['ZONEWRIGHT_RECORD'];
    try {
      await createAndDelete(createAwsHandlers(cloud.clients, { bucket: 'store' }) as never);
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
      const isKnown = (found: string): boolean =>
        SETTLED.some(({ difference }) =>
          difference instanceof RegExp ? difference.test(found) : difference === found,
        );
      assert.deepEqual(
        differences.filter((one) => !isKnown(one)),
        [],
      );
      // Some known differences depend on timing, so not all of them must occur.
      assert.ok(differences.some(isKnown));
    } finally {
      for (const client of Object.values(clients)) client.destroy();
      await end(other);
    }
  },
);

async function createAndDelete(handlers: Record<string, never>): Promise<void> {
  const refs = new Map<string, { readonly id: string }>();
  const undo: (() => Promise<void>)[] = [];
  const steps = planOf().steps.filter(({ step }) => !MACHINES.test(step));
  for (const planned of layersOf(steps).flat()) {
    const { step, kind, plan } = planned;
    const runner = effectRunner(kind as Kind, handlers[kind] as never) as unknown as AnyRunner;
    const input = { owner: someOwner(step), plan: resolveOutputs(plan, refs as Refs) } as HandlerInput;
    const known = await persist(runner, input);
    await untilSettled(() => runner.ready({ ...input, known } as HandlerInput));
    refs.set(step, known);
    undo.push(() => untilSettled(() => runner.delete({ ...input, known } as HandlerInput)));
  }
  for (const one of undo.reverse()) await one();
}
