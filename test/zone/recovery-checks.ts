/** What the disaster recovery tests put into a zone and check afterwards, and the faults that they inject. */
import { TerminateInstancesCommand } from '@aws-sdk/client-ec2';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { OperationProgress } from '../../domain/explain.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { good, json, sandbox, until } from '../system/cli.ts';
import { kubectl, withEc2, type Machine } from '../system/machines.ts';
import type { OwnZone } from './own-zone.ts';

/** The random values of a ConfigMap and a Secret, both named `canary`. */
export interface Canaries {
  readonly namespace: string;
  readonly configMap: string;
  readonly secret: string;
}

/** Creates a ConfigMap and a Secret in a new namespace. */
export async function createCanaries(zone: OwnZone, namespace = 'canaries'): Promise<Canaries> {
  const border = await zone.machine('border-0');
  const canaries = { namespace, configMap: randomUUID(), secret: randomUUID() };
  const create = (...args: string[]) => kubectl(border, '-n', namespace, 'create', ...args);
  await create('namespace', namespace);
  await create('configmap', 'canary', `--from-literal=value=${canaries.configMap}`);
  await create('secret', 'generic', 'canary', `--from-literal=value=${canaries.secret}`);
  return canaries;
}

/** Asserts that a zone, which may be another one than the original, has the ConfigMap and the Secret. */
export async function assertCanaries(zone: OwnZone, canaries: Canaries): Promise<void> {
  const border = await zone.machine('border-0');
  const read = (kind: string) =>
    kubectl(border, '-n', canaries.namespace, 'get', kind, 'canary', '-o', 'jsonpath={.data.value}');
  assert.equal(await read('configmap'), canaries.configMap);
  assert.equal(Buffer.from(await read('secret'), 'base64').toString(), canaries.secret);
}

/** Asserts that the service of `OwnZone.serve` answers through the zone's first border. */
export async function assertServiceAnswers(zone: OwnZone): Promise<void> {
  const { publicIp } = await zone.machine('border-0');
  const answers = async () => {
    const response = await fetch(`http://${publicIp}/web`, { signal: AbortSignal.timeout(5_000) });
    assert.match(await response.text(), /^web v1 /);
    return true;
  };
  await until(`the service of ${zone.name} to answer`, 30, answers);
}

/** Terminates instances behind zonewright's back. */
export const terminate = (machines: readonly Machine[]): Promise<unknown> =>
  withEc2((ec2) => ec2.send(new TerminateInstancesCommand({ InstanceIds: machines.map(({ id }) => id) })));

/** A point in an operation: the workflow's id, and a step that has started. */
export interface OperationPoint {
  readonly id: string;
  readonly step: RegExp;
}

/** Waits until a running operation has started the step. An earlier operation with the same id does not count. */
export async function waitForOperationStep({ id, step }: OperationPoint): Promise<void> {
  const client = await connectTemporal(loadContext('sandbox'));
  const handle = client.workflow.getHandle(id);
  const hasStarted = async () => {
    assert.equal((await handle.describe()).status.name, 'RUNNING');
    const { steps } = await handle.query<OperationProgress>('progress');
    return steps.some((one) => step.test(one.step) && one.state !== 'waiting');
  };
  await until(`${id} to start ${step}`, 600, hasStarted).finally(() => client.connection.close());
}

/** Kills the sandbox's Temporal workers with SIGKILL once the operation reaches the point, and starts new ones. */
async function killWorkersAt(point: OperationPoint): Promise<void> {
  await waitForOperationStep(point);
  const workers = sandbox().processes.filter(({ name }) => name === 'workers');
  assert.notEqual(workers.length, 0);
  for (const { pid } of workers) process.kill(pid, 'SIGKILL');
  await terminateProcesses(workers, 0);
  await good('sandbox', 'up');
}

/**
 * Runs a command with `--json` that must succeed although the Temporal workers are killed at `point`.
 *
 * @returns the command's JSON output, and the seconds from its start to its end
 */
export async function runWithKilledWorkers<T>(
  point: OperationPoint,
  ...args: string[]
): Promise<{ readonly output: T; readonly seconds: number }> {
  const startedAt = Date.now();
  const command = json<T>(...args).then((output) => ({
    output,
    seconds: Math.round((Date.now() - startedAt) / 1_000),
  }));
  const [result] = await Promise.all([command, killWorkersAt(point)]);
  return result;
}
