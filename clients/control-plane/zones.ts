/** The zones that depend on the control plane. */
import { type ZonewrightContext, loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { toolResolver } from '../../planning/recipes/tools.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';
import { startRequest } from '../library/start-request.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import type { ControlPlaneAccount, Installer } from './installer.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { connectContextFile } from './local-context.ts';
import { readSettings } from '../../connections/control-plane/documents.ts';
import { deleteObject, listObjects, readDocument } from '../../connections/zone-store.ts';
import {
  DATABASE_COPIES_PREFIX,
  databaseKeys,
  externalTemporalOf,
  temporalIdOf,
  type ServerSettings,
} from '../../domain/control-plane/installation.ts';
import { zoneLockDocumentKey } from '../../domain/lock/fence.ts';
import { lockStateSchema } from '../../domain/lock/leases.ts';

const ADOPTION_WAIT_MS = 5 * MINUTE;

async function existingManifests({ aws, bucket, hasBucket }: ControlPlaneAccount): Promise<ZoneManifest[]> {
  const manifests = hasBucket ? await listZoneManifests(aws, bucket) : [];
  return manifests.filter(({ state }) => state !== 'destroyed');
}

export const existingZones = async (account: ControlPlaneAccount): Promise<string[]> =>
  (await existingManifests(account)).map(({ zone }) => zone);

/** The zones whose borders connect to another host than this one. */
export const zonesConnectedElsewhere = async (
  account: ControlPlaneAccount,
  host: string,
): Promise<string[]> =>
  (await existingManifests(account))
    .filter(({ facts }) => facts && splitHostPort(facts.temporal.address).host !== host)
    .map(({ zone }) => zone);

/** The zones of this control plane whose lock another Temporal namespace manages. An adoption would fence the open operations of the others. */
async function zonesOfAnotherNamespace(
  { account, record }: Installer,
  context: ZonewrightContext,
): Promise<string[]> {
  const { connection, workflowService, options } = await connectTemporal(context);
  const { namespaceInfo } = await workflowService
    .describeNamespace({ namespace: options.namespace })
    .finally(() => connection.close());
  const elsewhere = await zonesConnectedElsewhere(account, record.address ?? '');
  const found: string[] = [];
  for (const zone of await existingZones(account)) {
    const object = { bucket: account.bucket, key: zoneLockDocumentKey(zone) };
    const lock = await readDocument(account.aws, object, lockStateSchema, 'fence');
    if (!elsewhere.includes(zone) && lock?.namespace !== namespaceInfo?.id) found.push(zone);
  }
  return found;
}

/** Runs AdoptZone for the zones that need it, and returns what the user still has to do. */
async function adoptZones(installer: Installer, settings: ServerSettings): Promise<string[]> {
  const { account, record } = installer;
  // A new volume's database lacks whatever happened after the last copy, such as a new zone's backup schedule.
  const isRestored =
    record.adoptedVolume !== record.volumeNumber && externalTemporalOf(settings) === undefined;
  if (!isRestored && !record.moving) return [];
  const context = loadContext(account.context.name);
  const zones = await (isRestored ? existingZones(account) : zonesOfAnotherNamespace(installer, context));
  const reason = `the control plane has ${isRestored ? 'a new data volume' : 'moved to another Temporal'}`;
  const adoptions = zones.map((zone) =>
    adopt(installer, context, zone, reason).catch((error: unknown) => [
      `Run "zonewright zone adopt ${zone}", which has failed: ${reasonOf(error)}`,
    ]),
  );
  return (await Promise.all(adoptions)).flat();
}

async function adopt(
  { progress }: Installer,
  context: ZonewrightContext,
  zone: string,
  reason: string,
): Promise<string[]> {
  const client = await connectTemporal(context);
  try {
    const sources = { context, progress, tool: toolResolver({ progress }), temporal: async () => client };
    const request = await planOperation(sources, 'AdoptZone', { zone });
    progress(request.plan);
    const operation = await startRequest({ context, client }, request, {
      actor: currentUserIdentity(),
      reason,
    });
    const outcome = await operation.follow({ signal: AbortSignal.timeout(ADOPTION_WAIT_MS) });
    if (outcome.state === 'failed') throw new Error(outcome.error.message);
    return outcome.state === 'done'
      ? []
      : [`Run "zonewright op explain ${operation.id}": ${zone} is not adopted yet.`];
  } finally {
    await client.connection.close();
  }
}

/** After `down`, a later `up` would otherwise start with a database from before a move. */
async function deleteFormerCopies(
  { aws, bucket }: ControlPlaneAccount,
  settings: ServerSettings,
): Promise<void> {
  if (settings.temporal === undefined) return;
  const kept = Object.values(databaseKeys(temporalIdOf(settings)));
  for (const { key } of await listObjects(aws, bucket, DATABASE_COPIES_PREFIX))
    if (!kept.includes(key)) await deleteObject(aws, bucket, key);
}

/** Points the user's context at a control plane that has just started, and adopts its zones. Returns what the user still has to do. */
export async function reconnect(installer: Installer): Promise<string[]> {
  const { account } = installer;
  const { address = '', volumeNumber, wanted } = installer.record;
  const settings = await readSettings(account, wanted);
  connectContextFile(account.context, settings, address);
  const unadopted = await adoptZones(installer, settings);
  await installer.save({ ...installer.record, adoptedVolume: volumeNumber, moving: undefined });
  await deleteFormerCopies(account, settings);
  const moved = await zonesConnectedElsewhere(account, address);
  return [
    ...unadopted,
    ...moved.map(
      (zone) =>
        `Run "zonewright zone update FILE --zone-proxy" with the file of ${zone}, whose borders have another address for the control plane.`,
    ),
  ];
}
