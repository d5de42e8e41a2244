import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { sha256Hex } from '../../domain/hash.ts';
import { currentRecord, zoneStateOf, movedServices, specsOf } from '../../domain/services/plan/zone-state.ts';
import {
  servicesRecordKey,
  type RecordedService,
  type ServicesRecord,
} from '../../domain/services/state/record.ts';
import { withRegistrations } from '../../domain/services/state/registrations.ts';
import {
  currentRevisions,
  revisionsKey,
  revisionsSchema,
  withRevision,
  type Revision,
  type Revisions,
} from '../../domain/services/state/revisions.ts';
import { servicesKey, servicesText } from '../../domain/services/spec/spec.ts';
import { readStored } from '../../domain/store/formats.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readObject, writeSeen } from '../cloud/store/objects.ts';
import { planStore } from '../cloud/store/plans.ts';
import { readActiveZoneState, readZoneServices, type ServicesName } from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';

export interface ServicesNote extends ServicesName {
  readonly at: string;
  /** What is now so; `null` for a service that is no more. */
  readonly services: Readonly<Record<string, RecordedService | null>>;
  /** Who had them changed, and why, where each is as it was specified: a revision to look at and to go back to. */
  readonly revisedBy?: Pick<Revision, 'actor' | 'reason'>;
}

/** The record of a zone's services: for people and plans; what runs is what the zone itself says. */
export const servicesRecordMutations = ({ s3 }: Pick<Clients, 's3'>) => ({
  /** Writes who runs the services of workers that are gone. */
  'services.moved': asActivity(
    'write where services run',
    async ({ at, ...name }: ServicesName & { readonly at: string }) => {
      const { manifest, stored } = await readZoneServices(s3, name, Context.current().cancellationSignal);
      const moved = movedServices(zoneStateOf(manifest, stored?.record));
      if (stored === undefined || Object.keys(moved).length === 0) return;
      const next = { ...stored.record, updatedAt: at, services: { ...stored.record.services, ...moved } };
      await writeSeen(s3, { bucket: name.bucket, key: servicesRecordKey(name.zone) }, next, stored.etag);
    },
  ),

  /** Keeps the services that a zone has as those that another one shall have. @returns their hash, for `ApplyServices` */
  'services.copy': asActivity(
    'copy services',
    async ({ bucket, from, to }: { readonly bucket: string; readonly from: string; readonly to: string }) => {
      const signal = Context.current().cancellationSignal;
      const groundIn = (zone: string) => readActiveZoneState(s3, { bucket, zone }, signal);
      const [old, next] = await Promise.all([groundIn(from), groundIn(to)]);
      const { digest, text } = servicesText(withRegistrations(next, specsOf(old)));
      await planStore(s3, bucket).write(servicesKey(digest), text, signal);
      return digest;
    },
  ),

  /** Stores services under their hash, as the CLI does before it starts `ApplyServices`. */
  'services.store': asActivity(
    'store services',
    async ({ bucket, text }: { readonly bucket: string; readonly text: string }): Promise<void> => {
      await planStore(s3, bucket).write(
        servicesKey(sha256Hex(text)),
        text,
        Context.current().cancellationSignal,
      );
    },
  ),

  'services.note': asActivity(
    'write what a zone has',
    async ({ at, services, revisedBy, ...name }: ServicesNote) => {
      const signal = Context.current().cancellationSignal;
      const { manifest, stored } = await readZoneServices(s3, name, signal);
      const current = currentRecord(manifest, stored?.record);
      const next: ServicesRecord = { ...current, updatedAt: at, services: noted(current.services, services) };
      const key = { bucket: name.bucket, key: servicesRecordKey(name.zone) };
      await writeSeen(s3, key, next, stored?.etag);
      for (const [service, one] of Object.entries(services))
        if (one && revisedBy)
          await noteRevision(s3, { ...name, service }, current.zoneCreatedAt, { ...one, ...revisedBy });
    },
  ),
});

async function noteRevision(
  s3: S3Client,
  { bucket, zone, service }: ServicesName & { readonly service: string },
  zoneCreatedAt: string,
  { spec, version, actor, reason, operation, at }: Omit<Revision, 'revision'>,
): Promise<void> {
  const key = { bucket, key: revisionsKey(zone, service) };
  const found = await readObject(s3, key, Context.current().cancellationSignal, MAX_REVISIONS_BYTES);
  const stored = found && readStored(revisionsSchema, found.text, `revisions "${key.key}"`);
  const before = currentRevisions(zoneCreatedAt, stored);
  const revisions = withRevision(before, { spec, version, actor, reason, operation, at });
  if (revisions === before) return;
  await writeSeen(
    s3,
    key,
    { ...stored, format: 1, zoneCreatedAt, revisions: [...revisions] } satisfies Revisions,
    found?.etag,
  );
}

/** Thirty specifications of some kilobytes each. */
const MAX_REVISIONS_BYTES = 4 * 1_048_576;

const noted = (
  services: ServicesRecord['services'],
  changes: ServicesNote['services'],
): ServicesRecord['services'] => {
  const all: Record<string, RecordedService | null> = { ...services, ...changes };
  return Object.fromEntries(
    Object.entries(all).filter((entry): entry is [string, RecordedService] => entry[1] !== null),
  );
};
