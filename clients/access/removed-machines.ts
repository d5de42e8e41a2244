import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findOperationRecord } from '../runs/records.ts';
import { findMachine, listZoneMachines } from '../../planning/zones/machines.ts';

/**
 * Resolves the instance id of a removed machine, given as an instance id or a machine name (the most recent removal).
 * Returns `undefined` if the machine still exists.
 *
 * @throws {ClientError} if the zone never had this machine, or does not store the logs of removed machines
 */
export async function findInstanceIdOfRemovedMachine(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  name: string,
): Promise<string | undefined> {
  const { zone, spec } = manifest;
  if (
    listZoneMachines(manifest).some((one) =>
      [one.machine, one.instanceId, one.node, `${one.instanceId}.${one.machine}.zone.local`].includes(name),
    )
  )
    return undefined;
  const [id = await lastRemoved(context, zone, name)] = /^i-[0-9a-f]+/.exec(name) ?? [];
  // `findMachine` throws here, with an error that lists the zone's existing machines.
  if (id === undefined) return findMachine(manifest, name).instanceId;
  if (spec.monitoring === true) return id;
  throw new ClientError('refused', `Cannot read the systemd journal of "${name}": the machine was removed`, {
    expectation:
      'a running machine, or a zone with "monitoring: true", whose border stores the logs of all machines',
  });
}

async function lastRemoved(
  context: ZonewrightContext,
  zone: string,
  name: string,
): Promise<string | undefined> {
  const found = await withAws(context, (aws) =>
    Promise.all(
      ['remove', 'replace'].map((verb) =>
        findOperationRecord(aws, context.store.bucket, `${verb}-${zone}-${name}`),
      ),
    ),
  );
  const [latest] = found
    .flatMap((record) => record ?? [])
    .toSorted((a, b) => b.startedAt.localeCompare(a.startedAt));
  const id = latest?.input['instanceId'];
  return typeof id === 'string' ? id : undefined;
}
