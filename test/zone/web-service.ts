/** Helpers that roll the service of `examples/services.yml` on the shared zone. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { OperationProgress } from '../../domain/explain.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { startHttpLoadGenerator, type LoadGenerator } from '../../sandbox/load/load.ts';
import { kubectl, type Machine } from '../system/machines.ts';
import { good, json, root, run, sandbox, until } from '../system/cli.ts';
import { DOMAIN, ZONE } from './shared-zone.ts';

export const ROLL = `roll-${ZONE}-web`;
/** Requests per second of each of the two loads (keep-alive and new connections). */
export const RATE = 110;

const folder = mkdtempSync(join(tmpdir(), 'zonewright-services-'));
const example = readFileSync(join(root, 'examples/services.yml'), 'utf8');

/** Writes a modified copy of the example and returns its path. */
export function fileOf(name: string, change: (text: string) => string): string {
  const path = join(folder, `${name}.yml`);
  writeFileSync(path, change(example));
  return path;
}
export const versionFile = (version: string): string =>
  fileOf(version, (text) => text.replace('web v1', `web ${version}`));

/** Lists the zone's running services. */
export const services = () =>
  json<{ services: { service: string; instances: string; version: string }[] }>('service', 'list', ZONE);
/** Returns the range of running instances, such as `web@6…10`. */
export const instances = async (): Promise<string> =>
  (await services()).services.find(({ service }) => service === 'web')?.instances ?? '';

export const roll = (file: string, ...more: string[]) =>
  run('service', 'roll', ZONE, 'web', '--file', file, '--yes', '--soak', '2s', ...more);
export const follow = () => run('op', 'show', ROLL, '--follow', '--json');

/** Waits for a step to start. It queries the workflow directly, because some steps end faster than the CLI starts. */
export async function waitForStep(step: string, id = ROLL): Promise<void> {
  const client = await connectTemporal(loadContext('sandbox'));
  try {
    const hasStarted = async () => {
      const { steps } = await client.workflow.getHandle(id).query<OperationProgress>('progress');
      return steps.some((one) => one.step.startsWith(step) && one.state !== 'waiting');
    };
    await until(`"${step}" to begin`, 120, hasStarted, 50);
  } finally {
    await client.connection.close();
  }
}

/** When the latest roll ended. */
export async function rollClosedAt(): Promise<Date> {
  const client = await connectTemporal(loadContext('sandbox'));
  try {
    const { closeTime } = await client.workflow.getHandle(ROLL).describe();
    return closeTime ?? assert.fail('the roll is still running');
  } finally {
    await client.connection.close();
  }
}

/** Starts a roll, aborts it once `step` has started, and checks that the same instances run as before. */
export async function abortRollAt(step: string, file: string): Promise<void> {
  const before = await instances();
  assert.equal((await roll(file, '--soak', '30s', '--detach')).code, 0);
  await waitForStep(step);
  await good('op', 'abort', ROLL, '--reason', 'for a test', '--yes');
  assert.match((await follow()).stdout, /Aborted/);
  assert.equal(await instances(), before);
}

/** Kills processes of the sandbox, and starts them again. */
export async function killAndRestart(name: string): Promise<void> {
  await terminateProcesses(
    sandbox().processes.filter((one) => one.name === name),
    0,
  );
  await good('sandbox', 'up');
}

/** Starts two loads: one over keep-alive connections, one over new connections. */
export const startLoads = (border: Machine, rate = RATE): readonly LoadGenerator[] =>
  [true, false].map((keepAlive) =>
    startHttpLoadGenerator({ url: `http://${border.publicIp}/`, host: `web.${DOMAIN}`, rate, keepAlive }),
  );

/** Leaves the zone as it was found. */
export async function removeAll(border: Machine): Promise<void> {
  await good(
    'service',
    'apply',
    fileOf('nothing', () => '{}\n'),
    '--zone',
    ZONE,
    '--prune',
    '--yes',
  );
  const label = ['-l', 'zonewright.dev/service=web', '-o', 'name'];
  const left = await kubectl(border, 'get', 'statefulsets,pods,pdb', ...label);
  rmSync(folder, { recursive: true, force: true });
  assert.equal(left.trim(), '');
}

/** Makes the roll to this file stop the old instances before its soak, where it can still be aborted. */
export function stoppingEarly(file: string): string {
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replace(/^web:\n/m, '$&  strategy: { keep_old_instances: false }\n'),
  );
  return file;
}
