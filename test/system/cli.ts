/** Runs the CLI as a test user against the sandbox that the tests share. */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { listObjects } from '../../connections/zone-store.ts';
import { readSandboxState, type SandboxState } from '../../sandbox/state.ts';
import { zonewright, type CliResult } from '../clients/cli/cli.ts';
import { AwsProxyControl } from '../faults/harness/aws-proxy-control.ts';

export { until } from '../waiting.ts';

/** Isolates the CLI from the real user's configuration: an empty home, the sandbox context and a fixed actor. */
export const USER_ENV = {
  ZONEWRIGHT_HOME: mkdtempSync(join(tmpdir(), 'zonewright-person-')),
  ZONEWRIGHT_CONTEXT: 'sandbox',
  ZONEWRIGHT_ACTOR: 'alice@example.com',
} as const;

export const root = join(import.meta.dirname, '../..');

/** Runs `zonewright <args>` and returns the result, whatever the exit code. */
export const run = (...args: string[]): Promise<CliResult> => zonewright(args, { env: USER_ENV });

/** Like `run`, but fails with the command's output unless it exits with 0. */
export async function good(...args: string[]): Promise<CliResult> {
  const result = await run(...args);
  assert.equal(result.code, 0, `zonewright ${args.join(' ')}\n${result.stderr}\n${result.stdout}`);
  return result;
}

/** Runs a command with `--json` and parses its output. */
export async function json<T>(...args: string[]): Promise<T> {
  return JSON.parse((await good(...args, '--json')).stdout) as T;
}

/** @throws {Error} when the sandbox is not up */
export function sandbox(): SandboxState {
  const state = readSandboxState();
  if (state === undefined) throw new Error('Cannot read the state of the sandbox: it is not up');
  return state;
}

export const awsProxy = (): AwsProxyControl => new AwsProxyControl(sandbox());

/** Lists the keys under a prefix of the zone store, relative to that prefix. */
export async function keysBelow(prefix: string): Promise<string[]> {
  const context = loadContext('sandbox');
  const found = await withAws(context, (aws) => listObjects(aws, context.store.bucket, prefix));
  return found.map(({ key }) => key.slice(prefix.length)).toSorted();
}

/** Lists every resource in the account. A zone store prefix is listed with its number of objects. */
export async function inventory(): Promise<string[]> {
  const items = await awsProxy().inventory();
  return items.map(({ kind, id, count }) => `${kind} ${id}${count === undefined ? '' : ` (${count})`}`);
}

export interface Operation {
  readonly id: string;
  readonly runId: string;
  readonly type: string;
  readonly zone?: string;
  readonly actor?: string;
  readonly state: string;
}

export interface Step {
  readonly step: string;
  readonly state: string;
  readonly made?: string;
}

export const operations = async (...args: string[]): Promise<Operation[]> =>
  (await json<{ operations: Operation[] }>('op', 'list', ...args)).operations;

/** Resources that outlive a zone, including the records of operations. */
export const OUTLIVES_ZONE =
  /^(delegation-set |kms-key |image |snapshot |s3-prefix [\w-]+\/(audit\/|operations\/|zones\/|bakes\/|recipes |services ))/;
