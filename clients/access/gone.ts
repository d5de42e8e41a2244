import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { findRecord } from '../operations/records.ts';
import { findMachine, machinesOf } from '../zones/machines.ts';

/**
 * The instance that a machine was which the zone has no more: by its id, or the one that was last removed by this name.
 * `undefined` for a machine that is there.
 *
 * @throws {ClientError} when the zone had none, or does not keep what such machines wrote
 */
export async function instanceGone(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  name: string,
): Promise<string | undefined> {
  const { zone, spec } = manifest;
  if (
    machinesOf(manifest).some((one) =>
      [one.machine, one.instanceId, one.node, `${one.instanceId}.${one.machine}.zone.local`].includes(name),
    )
  )
    return undefined;
  const [id = await lastRemoved(context, zone, name)] = /^i-[0-9a-f]+/.exec(name) ?? [];
  // It says which there are.
  if (id === undefined) return findMachine(manifest, name).instanceId;
  if (spec.monitoring === true) return id;
  throw new ClientError(EXIT.refused, `Cannot read the journal of "${name}": it is gone`, {
    expectation: 'a machine that runs, or a zone with "monitoring: true", whose border keeps the others\'',
  });
}

async function lastRemoved(
  context: ZonewrightContext,
  zone: string,
  name: string,
): Promise<string | undefined> {
  const found = await withAws(context, (aws) =>
    Promise.all(
      ['remove', 'replace'].map((verb) => findRecord(aws, context.store.bucket, `${verb}-${zone}-${name}`)),
    ),
  );
  const [latest] = found
    .flatMap((record) => record ?? [])
    .toSorted((a, b) => b.startedAt.localeCompare(a.startedAt));
  const id = latest?.input['instanceId'];
  return typeof id === 'string' ? id : undefined;
}
