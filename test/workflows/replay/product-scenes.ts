/** Records every operation of the product by running CLI commands in a sandbox. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readZoneSpec } from '../../../planning/zones/read-spec.ts';
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { withTemporal } from '../../../connections/session.ts';
import type { Explanation, OperationProgress } from '../../../domain/explain.ts';
import { lockManagerWorkflowId } from '../../../domain/lock/leases.ts';
import { operations } from '../../../domain/operations.ts';
import { hasEnded } from '../../../domain/operations/states.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import { zoneName } from '../../../domain/zone/spec/zone-names.ts';
import { good, json, root } from '../../system/cli.ts';
import { kubectl, machinesOf } from '../../system/machines.ts';
import { createStrayVpc } from '../../system/stray-vpc.ts';
import { recordHistory, runsOf } from './histories.ts';

/** A history limit low enough that the lock manager continues as new several times during the recording. */
const KEEPER_EVENTS = 60;

const ZONE_FILE = join(root, 'examples/zone.yaml');

export async function recordProduct(): Promise<void> {
  const { spec } = await readZoneSpec(ZONE_FILE);
  const zone = zoneName(spec.zone);
  await good('sandbox', 'up');
  await withTemporal(async ({ client }) => {
    await client.workflow.start('ZoneKeeper', {
      taskQueue: TASK_QUEUES.workflows,
      workflowId: lockManagerWorkflowId(zone),
      args: [{ zone, maxEvents: KEEPER_EVENTS }],
    });
    let missing: readonly string[] = [];
    try {
      await good('start');
      await abortJoin(client, zone);
      await good('zone', 'promote', zone, '--yes');
      await good('node', 'label', zone, 'worker-1', 'example.com/recorded=yes', '--yes');
      await good('node', 'replace', zone, 'worker-1', '--yes');
      await good('zone', 'update', changedZoneFile(/^ {4}count: 2/m, '    count: 3'), '--yes');
      await good('zone', 'drift', zone);
      await good('zone', 'adopt', zone, '--yes');
      await good('migrate', zone, '--image', renamedRecipe(), '--yes');
      await good('etcd', 'prove', zone);
      await good('etcd', 'defrag', zone, '--force', '--yes');
      await good('pki', 'rotate', zone, 'all', '--yes');
      await good('etcd', 'drill', zone, '--yes');
      await good('op', 'clean-up');
      await restoreConfigMap(zone);
      await good('etcd', 'restore', zone, 'latest', '--yes');
      const successor = await upgradeZone(client, zone, spec.zone + 1);
      await good('zone', 'promote', successor, '--withdraw', '--yes');
      await good('zone', 'destroy', successor, '--yes');
      await good('zone', 'create', ZONE_FILE, '--from-backup', zone, '--yes');
      await good('zone', 'destroy', zone, '--yes');
      await withAws(loadContext(), (aws) =>
        createStrayVpc(aws, { zone, environment: spec.environment.domain }),
      );
      await good('zone', 'wipe', zone, '--yes');
    } finally {
      // Record the operations that succeeded, even if a later one failed.
      missing = await recordEnds(client);
    }
    if (missing.length > 0) throw new Error(`Cannot record ${missing.join(', ')}: no run succeeded`);
    await recordKeeper(client, zone);
  });
}

/** Overwrites a ConfigMap from a backup, so that the history has a safety backup too. */
async function restoreConfigMap(zone: string): Promise<void> {
  const [, border] = [...(await machinesOf(zone))].find(([name]) => name.startsWith('border-')) ?? [];
  if (border === undefined) throw new Error(`Cannot use zone "${zone}": no border is running`);
  await kubectl(border, 'create', 'configmap', 'recorded', '--from-literal=value=1');
  await good('etcd', 'backup', zone);
  await kubectl(border, 'label', 'configmap', 'recorded', 'changed=yes');
  await good('etcd', 'restore', zone, 'latest', '--namespace', 'default', '--yes');
}

/** Replaces a promoted zone with a new one, and approves its destruction. Returns the name of the new zone. */
async function upgradeZone(client: Client, zone: string, newIndex: number): Promise<string> {
  const file = changedZoneFile(/^zone: \d+/m, `zone: ${newIndex}`);
  const options = ['--file', file, '--soak', '5s', '--yes', '--detach'];
  const { operation } = await json<{ operation: string }>('zone', 'upgrade', zone, ...options);
  const handle = client.workflow.getHandle(operation);
  await approveWhenAsked(handle);
  await handle.result();
  return zoneName(newIndex);
}

/** Writes a copy of the example zone file with one replacement, and returns its path. */
function changedZoneFile(pattern: RegExp, replacement: string): string {
  const text = readFileSync(ZONE_FILE, 'utf8')
    .replace('recipe: ', `recipe: ${join(root, 'examples')}/`)
    .replace(pattern, replacement);
  const file = join(mkdtempSync(join(tmpdir(), 'zonewright-scenes-')), 'zone.yaml');
  writeFileSync(file, text);
  return file;
}

/** A recipe that bakes another image with the same content. */
function renamedRecipe(): string {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-scenes-'));
  writeFileSync(join(folder, 'recipe.yaml'), 'name: renamed\nextends: builtin:zone\n');
  return folder;
}

/** Approves a join and aborts it while its machine boots, so one history has a question, an abort and a rollback. */
async function abortJoin(client: Client, zone: string): Promise<void> {
  const { operation } = await json<{ operation: string }>('node', 'join', zone, '--ask', '--detach');
  const handle = client.workflow.getHandle(operation);
  await approveWhenAsked(handle);
  await until(async () => {
    const { steps } = await handle.query<OperationProgress>('progress');
    return steps.some(({ step, state }) => step.endsWith('/instance') && state === 'done');
  });
  await good('op', 'abort', operation, '--reason', 'recorded', '--yes');
  await handle.result().catch(() => undefined);
  console.log(await recordHistory('NodeJoin-aborted', handle));
}

async function approveWhenAsked(handle: WorkflowHandle): Promise<void> {
  await until(async () => {
    const { state, headline, question } = await handle.query<Explanation>('explain');
    if (hasEnded(state)) throw new Error(`Cannot approve "${handle.workflowId}": ${headline}`);
    return question !== undefined;
  });
  await good('op', 'approve', handle.workflowId);
}

async function until(condition: () => Promise<boolean>): Promise<void> {
  while (!(await condition())) await sleep(500);
}

/** Records the latest successful run of each operation, and returns the types that have none. */
async function recordEnds(client: Client): Promise<readonly string[]> {
  const missing: string[] = [];
  // A node roll needs no zone, and has scenes of its own.
  for (const type of Object.keys(operations).filter((one) => one !== 'NodeRoll')) {
    const query = `WorkflowType = '${type}' AND ExecutionStatus = 'Completed'`;
    const [latest] = await runsOf(client, query);
    if (latest === undefined) missing.push(type);
    else console.log(await recordHistory(`${type}-completed`, latest));
  }
  return missing;
}

/** Records the first run of the lock manager, which continued as new, and the last one. */
async function recordKeeper(client: Client, zone: string): Promise<void> {
  const runs = await runsOf(client, `WorkflowId = '${lockManagerWorkflowId(zone)}'`);
  const last = runs[0];
  const first = runs.at(-1);
  if (last === undefined || first === undefined || runs.length < 2)
    throw new Error(`Cannot record the keeper of "${zone}": it had ${runs.length} runs, expected several`);
  console.log(await recordHistory('ZoneKeeper-continued', first));
  console.log(await recordHistory('ZoneKeeper-last', last));
}
