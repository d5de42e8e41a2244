/** Finds what operations that are no longer running have left half done in the zones, from the state as it is now. */
import { WorkflowNotFoundError } from '@temporalio/client';
import { z } from 'zod';
import { withAws } from '../../connections/aws.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { readDocument } from '../../connections/zone-store.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { OperationType } from '../../domain/operations.ts';
import type { LeftCordon } from '../../domain/operations/environment.ts';
import { workflowIdOf } from '../../domain/operations/operation-id.ts';
import type { ServiceLeftovers } from '../../domain/services/state/leftovers.ts';
import { finalRecordKey } from '../../domain/store/operation-text.ts';
import { unfinishedMachines } from '../../domain/zone/state/unfinished.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findByWorkflowId } from '../running-operation.ts';
import { readServiceLeftovers } from './services.ts';
import { queryClusterState } from '../zones/inspect.ts';
import { describeMachineStates, listZoneMachines } from '../zones/machines.ts';
import { listZoneManifests } from '../zones/zone-manifests.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';

/** Something that is half done, and the operation that ends it. */
export interface UnfinishedWork {
  readonly what: string;
  readonly type: OperationType;
  readonly input: object;
  readonly command: string;
}

export interface ZoneLeftovers {
  readonly work: UnfinishedWork[];
  readonly cordons: LeftCordon[];
  /** What could not be searched, and what is left to a user. */
  readonly warnings: string[];
}

export async function findZoneLeftovers(session: TemporalSession): Promise<ZoneLeftovers> {
  const found: ZoneLeftovers = { work: [], cordons: [], warnings: [] };
  const { context } = session;
  const manifests = await withAws(context, (aws) =>
    listZoneManifests(aws, context.store.bucket, ({ message }) => found.warnings.push(message)),
  );
  for (const manifest of manifests) {
    if (manifest.state !== 'active') {
      await noteUnfinishedZone(session, manifest, found);
      continue;
    }
    await noteAbandonedMachines(session, manifest, found);
    await noteGoneMachines(session, manifest, found).catch((error: unknown) =>
      found.warnings.push(`cannot check the instances of ${manifest.zone}: ${reasonOf(error)}`),
    );
    try {
      found.cordons.push(...(await leftCordons(session, manifest)));
      found.work.push(...(await readServiceLeftovers(session, manifest)).map(serviceWork(manifest)));
    } catch (error) {
      found.warnings.push(`cannot search the nodes and services of ${manifest.zone}: ${reasonOf(error)}`);
    }
  }
  return found;
}

const isRunning = async ({ client }: TemporalSession, operation: string): Promise<boolean> =>
  (await findByWorkflowId(client, workflowIdOf(operation) || operation))?.operation === operation;

async function noteUnfinishedZone(
  session: TemporalSession,
  { zone, state, operation }: ZoneManifest,
  found: ZoneLeftovers,
): Promise<void> {
  if (state === 'destroyed' || (operation !== undefined && (await isRunning(session, operation)))) return;
  const command = `zonewright zone destroy ${zone}`;
  // A user may have stopped the destruction in order to save the zone's data.
  if (state === 'destroying')
    found.warnings.push(`the destruction of ${zone} has stopped; to finish it, run "${command}"`);
  else found.work.push({ what: `${zone} is half created`, type: 'DestroyZone', input: { zone }, command });
}

const outcomeSchema = z.looseObject({ outcome: z.string().optional() });

async function noteAbandonedMachines(
  session: TemporalSession,
  manifest: ZoneManifest,
  found: ZoneLeftovers,
): Promise<void> {
  const { zone } = manifest;
  const { context } = session;
  for (const { machine, operation, isReplacement, isLaunched } of unfinishedMachines(manifest)) {
    if (await isRunning(session, operation)) continue;
    // An operation of an earlier release does not record that its machine works.
    const object = { bucket: context.store.bucket, key: finalRecordKey(operation) };
    const record = await withAws(context, (aws) => readDocument(aws, object, outcomeSchema, 'record'));
    if (isLaunched && record?.outcome === 'done') continue;
    const what = `${machine} of ${zone} has not finished ${isReplacement ? 'its replacement' : 'joining'}`;
    if (await isBeingChanged(session, manifest))
      found.warnings.push(`${what}, and an operation that is running may be changing it`);
    // It may hold a restored etcd, or be the last director that does.
    else if (roleOfMachine(machine) === 'director')
      found.warnings.push(
        `${what}; if a restore launched it, run "zonewright etcd restore" again, and otherwise remove or replace it`,
      );
    else
      found.work.push({
        what,
        type: isReplacement ? 'NodeReplace' : 'NodeRemove',
        input: { zone, node: machine },
        command: `zonewright node ${isReplacement ? 'replace' : 'remove'} ${zone} ${machine}`,
      });
  }
}

/** A removal that has stopped after its commit point leaves a machine without an instance in the manifest. */
async function noteGoneMachines(
  session: TemporalSession,
  manifest: ZoneManifest,
  found: ZoneLeftovers,
): Promise<void> {
  const { zone, made } = manifest;
  const unfinished = unfinishedMachines(manifest).map(({ machine }) => machine);
  const machines = await withAws(session.context, (aws) =>
    describeMachineStates(aws, listZoneMachines(manifest)),
  );
  for (const { machine, state } of machines) {
    if (!GONE_STATES.includes(state) || unfinished.includes(machine)) continue;
    const command = `zonewright node remove ${zone} ${machine}`;
    const keepsNothing =
      roleOfMachine(machine) === 'worker' &&
      !made.some(({ step, kind }) => kind === 'data-volume' && step.startsWith(`machines/${machine}/`));
    if (
      keepsNothing &&
      (await hasStoppedRemoval(session, zone, machine)) &&
      !(await isBeingChanged(session, manifest))
    )
      found.work.push({
        what: `${machine} of ${zone} is half removed`,
        type: 'NodeRemove',
        input: { zone, node: machine },
        command,
      });
    else
      found.warnings.push(
        `the instance of ${machine} of ${zone} is gone; unless an operation is changing it, run "${command}", or replace it`,
      );
  }
}

const GONE_STATES: readonly string[] = ['gone', 'shutting-down', 'terminated'];

async function hasStoppedRemoval(
  { client }: TemporalSession,
  zone: string,
  machine: string,
): Promise<boolean> {
  try {
    const { status } = await client.workflow.getHandle(`remove-${zone}-${machine}`).describe();
    return !['RUNNING', 'COMPLETED'].includes(status.name);
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
}

async function isBeingChanged(session: TemporalSession, manifest: ZoneManifest): Promise<boolean> {
  const writers = [manifest.operation, manifest.sharedWith, ...(manifest.passed ?? [])].flatMap(
    (one) => one ?? [],
  );
  return (await Promise.all(writers.map((one) => isRunning(session, one)))).includes(true);
}

async function leftCordons(session: TemporalSession, { zone }: ZoneManifest): Promise<LeftCordon[]> {
  const { nodes = [], nodesUnseen } = await queryClusterState(session.client, zone);
  if (nodesUnseen !== undefined) throw new Error(nodesUnseen);
  const cordons: LeftCordon[] = [];
  for (const { node, instanceId, cordonedBy: operation } of nodes)
    if (operation !== undefined && !(await isRunning(session, operation)))
      cordons.push({ zone, node, instanceId, operation });
  return cordons;
}

const serviceWork =
  ({ zone }: ZoneManifest) =>
  ({ service, left, command }: ServiceLeftovers): UnfinishedWork => {
    const what = `${service} of ${zone} has ${left.join(', ')}`;
    const [, , verb = ''] = command.split(' ');
    return verb === 'rm'
      ? { what, command, type: 'ApplyServices', input: { zone, remove: service } }
      : { what, command, type: 'RollingServiceUpdate', input: { zone, service, [verb]: true } };
  };
