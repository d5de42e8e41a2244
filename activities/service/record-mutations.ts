import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { isEqualJson } from '../../domain/hash.ts';
import {
  currentServicesRecord,
  zoneStateOf,
  committedServiceSpecs,
} from '../../domain/services/state/zone-state.ts';
import {
  servicesRecordKey,
  type RecordedService,
  type ServicesRecord,
} from '../../domain/services/state/record.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import {
  currentRevisions,
  revisionsKey,
  withRevision,
  type Revision,
  type Revisions,
} from '../../domain/services/state/revisions.ts';
import { servicesKey, serializeServicesSpec } from '../../domain/services/spec/spec.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { writeIfUnchanged } from '../cloud/store/objects.ts';
import { planStore } from '../cloud/store/plans.ts';
import {
  readActiveZoneState,
  readServiceRevisions,
  readZoneServices,
  type ZoneServicesLocation,
} from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';
import { successorsAfterChange, withMovedServices } from '../../domain/services/state/successors.ts';

export interface ServicesRecordUpdate extends ZoneServicesLocation {
  readonly at: string;
  /** The new state of each changed service, or `null` for a removed one. */
  readonly services: Readonly<Record<string, RecordedService | null>>;
  /** Who requested the change, and why. If set, each service also gets a revision that users can roll back to. */
  readonly revisedBy?: Pick<Revision, 'actor' | 'reason'>;
}

interface ServicesMove extends ZoneServicesLocation {
  readonly at: string;
  /** By service, the instance id of the node that takes over. */
  readonly successors?: Readonly<Record<string, string>>;
}

/** Updates a zone's services record. Users and planners read it, but the cluster is the source of truth. */
export const servicesRecordMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Records the takeover nodes of a drained node, and updates the placement of services whose worker nodes have been removed. */
  'services.moved': asActivity(
    'record the service placement',
    async ({ at, successors, ...name }: ServicesMove) => {
      const { manifest, stored } = await readZoneServices(s3, name, Context.current().cancellationSignal);
      const current = currentServicesRecord(manifest, stored?.record);
      const moved = {
        ...current,
        ...withMovedServices(current, zoneStateOf(manifest, current).workers, successors),
      };
      if (stored === undefined || isEqualJson(moved, current)) return;
      const next = { ...moved, updatedAt: at };
      await writeIfUnchanged(
        s3,
        { bucket: name.bucket, key: servicesRecordKey(name.zone) },
        next,
        stored.etag,
      );
    },
  ),

  /** Stores one zone's service specs as the desired services of another. Returns their hash, for `ApplyServices`. */
  'services.copy': asActivity(
    'copy services',
    async ({ bucket, from, to }: { readonly bucket: string; readonly from: string; readonly to: string }) => {
      const signal = Context.current().cancellationSignal;
      const readState = (zone: string) => readActiveZoneState(s3, { bucket, zone }, signal);
      const [old, next] = await Promise.all([readState(from), readState(to)]);
      const { digest, text } = serializeServicesSpec(
        withOAuth2ClientVersions(next, committedServiceSpecs(old)),
      );
      await planStore(s3, bucket).write(servicesKey(digest), text, signal);
      return digest;
    },
  ),

  /** Writes changed services to the record and, if `revisedBy` is set, adds a revision for each. */
  'services.note': asActivity(
    'update the services record (the list of deployed services)',
    async ({ at, services, revisedBy, ...name }: ServicesRecordUpdate) => {
      const signal = Context.current().cancellationSignal;
      const { manifest, stored } = await readZoneServices(s3, name, signal);
      const current = currentServicesRecord(manifest, stored?.record);
      const changed = applyChanges(current.services, services);
      const next: ServicesRecord = {
        ...current,
        updatedAt: at,
        services: changed,
        successors: successorsAfterChange(current, changed),
      };
      const key = { bucket: name.bucket, key: servicesRecordKey(name.zone) };
      await writeIfUnchanged(s3, key, next, stored?.etag);
      for (const [service, one] of Object.entries(services))
        if (one && revisedBy && one.committed === undefined)
          await addRevision(s3, { ...name, service }, current.zoneCreatedAt, { ...one, ...revisedBy });
    },
  ),
});

async function addRevision(
  s3: S3Client,
  { bucket, zone, service }: ZoneServicesLocation & { readonly service: string },
  zoneCreatedAt: string,
  { spec, version, actor, reason, operation, at }: Omit<Revision, 'revision'>,
): Promise<void> {
  const key = { bucket, key: revisionsKey(zone, service) };
  const { stored, etag } = await readServiceRevisions(s3, key, Context.current().cancellationSignal);
  const before = currentRevisions(zoneCreatedAt, stored);
  const revisions = withRevision(before, { spec, version, actor, reason, operation, at });
  if (revisions === before) return;
  await writeIfUnchanged(
    s3,
    key,
    { ...stored, format: 1, zoneCreatedAt, revisions: [...revisions] } satisfies Revisions,
    etag,
  );
}

const applyChanges = (
  services: ServicesRecord['services'],
  changes: ServicesRecordUpdate['services'],
): ServicesRecord['services'] => {
  const all: Record<string, RecordedService | null> = { ...services, ...changes };
  return Object.fromEntries(
    Object.entries(all).filter((entry): entry is [string, RecordedService] => entry[1] !== null),
  );
};
