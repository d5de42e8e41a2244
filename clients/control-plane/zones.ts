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

/**
 * Runs AdoptZone for each zone, because a new volume's Temporal lacks whatever happened after the last copy, such as a
 * new zone's backup schedule.
 *
 * @returns what the user still has to do
 */
async function adoptZones(installer: Installer, context: ZonewrightContext): Promise<string[]> {
  const zones = await existingZones(installer.account);
  const adoptions = zones.map((zone) =>
    adopt(installer, context, zone).catch((error: unknown) => [
      `Run "zonewright zone adopt ${zone}", which has failed: ${reasonOf(error)}`,
    ]),
  );
  return (await Promise.all(adoptions)).flat();
}

async function adopt({ progress }: Installer, context: ZonewrightContext, zone: string): Promise<string[]> {
  const client = await connectTemporal(context);
  try {
    const sources = { context, progress, tool: toolResolver({ progress }), temporal: async () => client };
    const request = await planOperation(sources, 'AdoptZone', { zone });
    progress(request.plan);
    const operation = await startRequest({ context, client }, request, {
      actor: currentUserIdentity(),
      reason: 'the control plane has a new data volume',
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

/** Points the user's context at a control plane that has just started, and adopts its zones. Returns what the user still has to do. */
export async function reconnect(installer: Installer): Promise<string[]> {
  const { account } = installer;
  const { address = '', adoptedVolume, volumeNumber, wanted } = installer.record;
  connectContextFile(account.context, await readSettings(account, wanted), address);
  const unadopted =
    adoptedVolume === volumeNumber ? [] : await adoptZones(installer, loadContext(account.context.name));
  await installer.save({ ...installer.record, adoptedVolume: volumeNumber });
  const moved = await zonesConnectedElsewhere(account, address);
  return [
    ...unadopted,
    ...moved.map(
      (zone) =>
        `Run "zonewright zone update FILE --zone-proxy" with the file of ${zone}, whose borders have another address for the control plane.`,
    ),
  ];
}
