/**
 * Replays the calls that create and delete a zone's network and roles against an independent AWS emulator. Any
 * difference fails the test until it has been checked against the AWS documentation and listed as known.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import { dependencyLayers, resolveOutputs, type StepOutputs } from '../../domain/plan.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { planOf } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { killServer, startServer } from '../sandbox/server-process.ts';
import { skipWithout } from '../optional-tools.ts';
import { startCloud } from './emulator.ts';
import { readCalls, replayCalls } from './replayed-calls.ts';
import {
  handlerRunner,
  createWithRetries,
  uniqueOwner,
  retryActivity,
  type HandlerRunner,
} from './run-handler.ts';
import { KNOWN_EMULATOR_DIFFERENCES } from './known-differences.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-opinion-'));
const file = join(folder, 'calls.jsonl');
after(() => rmSync(folder, { recursive: true }));

const MACHINES = /^(machines|pki|dns|discovery)\//;
type AnyRunner = HandlerRunner & { readonly ready: (input: HandlerInput) => Promise<void> };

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

    const port = await findFreeLocalPort();
    const env = { GATEWAY_PORT: String(port), MINISTACK_REGION: REGION, LOG_LEVEL: 'ERROR' };
    const other = await startServer(await obtainToolByName('ministack'), [], env, port);
    const endpoint = `http://127.0.0.1:${port}`;
    const clients = createAwsClients({
      region: REGION,
      endpoint,
      credentials: ADMIN,
      requestTimeoutMs: 20_000,
    });
    try {
      const differences = [...new Set(await replayCalls(readCalls(file), clients, 500))];
      const isKnown = (found: string): boolean =>
        KNOWN_EMULATOR_DIFFERENCES.some(({ difference }) =>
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
      await killServer(other);
    }
  },
);

async function createAndDelete(handlers: Record<string, never>): Promise<void> {
  const refs = new Map<string, { readonly id: string }>();
  const undo: (() => Promise<void>)[] = [];
  const steps = planOf().steps.filter(({ step }) => !MACHINES.test(step));
  for (const planned of dependencyLayers(steps).flat()) {
    const { step, kind, plan } = planned;
    const runner = handlerRunner(kind as Kind, handlers[kind] as never) as unknown as AnyRunner;
    const input = {
      owner: uniqueOwner(step),
      plan: resolveOutputs(plan, refs as StepOutputs),
    } as HandlerInput;
    const known = await createWithRetries(runner, input);
    await retryActivity(() => runner.ready({ ...input, known } as HandlerInput));
    refs.set(step, known);
    undo.push(() => retryActivity(() => runner.delete({ ...input, known } as HandlerInput)));
  }
  for (const one of undo.reverse()) await one();
}
