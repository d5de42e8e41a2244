/** Finds what kept or terminated operations have left of a zone's services. */
import { withAws } from '../../connections/aws.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { readDocument } from '../../connections/zone-store.ts';
import { zoneLockDocumentKey } from '../../domain/lock/fence.ts';
import { lockStateSchema, type LockHolder } from '../../domain/lock/leases.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { serviceLeftovers, type ServiceLeftovers } from '../../domain/services/state/leftovers.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { readZoneStateForManifest } from '../zones/zone-state.ts';
import { findByWorkflowId } from '../running-operation.ts';
import { describeRunningServices } from '../services/running-services.ts';

const CHANGES_SERVICES: readonly string[] = ['RollingServiceUpdate', 'ApplyServices', 'EtcdRestore'];

/** Returns the leftovers of all services of a zone. */
export async function readServiceLeftovers(
  session: TemporalSession,
  manifest: ZoneManifest,
): Promise<ServiceLeftovers[]> {
  const { context } = session;
  const state = await withAws(context, (aws) =>
    readZoneStateForManifest(aws, context.store.bucket, manifest),
  );
  return findServiceLeftovers(session, state);
}

/** Leaves out the services that an operation is still changing. */
export async function findServiceLeftovers(
  session: TemporalSession,
  { zone, recorded }: Pick<ZoneState, 'zone' | 'recorded'>,
): Promise<ServiceLeftovers[]> {
  const found = await describeRunningServices(async () => session.client, zone, Object.keys(recorded));
  const all = Object.entries(recorded).flatMap(
    ([service, one]) => serviceLeftovers({ zone, service }, one, found[service]) ?? [],
  );
  const open = all.length === 0 ? [] : await openServiceOperations(session, zone);
  return all.filter(({ service }) => !open.some(({ services }) => services?.includes(service) ?? true));
}

/** A terminated operation stays a holder of the lock for a while, so Temporal is asked too. */
async function openServiceOperations(
  { client, context }: TemporalSession,
  zone: string,
): Promise<LockHolder[]> {
  const object = { bucket: context.store.bucket, key: zoneLockDocumentKey(zone) };
  const lock = await withAws(context, (aws) => readDocument(aws, object, lockStateSchema, 'lock'));
  const open: LockHolder[] = [];
  for (const holder of lock?.holders.filter(({ type }) => CHANGES_SERVICES.includes(type)) ?? [])
    if ((await findByWorkflowId(client, holder.workflowId))?.operation === holder.operation)
      open.push(holder);
  return open;
}
