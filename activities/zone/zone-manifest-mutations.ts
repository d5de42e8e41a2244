import { Context } from '@temporalio/activity';
import { whyTrafficBlocksZoneDestroy } from '../../domain/environment.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import {
  assertZoneActive,
  isWriterOf,
  newManifest,
  withMigrationResult,
  withRotationProgress,
  withStepDependencies,
  withWriter,
  withZoneState,
  type ManifestClaim,
  type ManifestEntry,
  type MigrationResult,
  type RotationProgress,
  type ZoneManifest,
  type ZoneState,
} from '../../domain/zone/state/zone-manifest.ts';
import {
  withUpgradedKubernetes,
  type NewKubernetesVersion,
} from '../../domain/zone/state/kubernetes-versions.ts';
import type { UncheckedWave } from '../../domain/zone/state/unchecked-wave.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import { withRequestedSettings, withSettings } from '../../domain/zone/layout/former-settings.ts';
import {
  withForgottenEntries,
  withNotedEntry,
  withProvenMachine,
} from '../../domain/zone/layout/proven-settings.ts';
import {
  withSettingsFinished,
  withSettingsRecord,
  type SettingsRecord,
} from '../../domain/plans/zone/update-settings.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { findLiveRecords } from '../../connections/state/dns.ts';
import { whyDnsRecordsBlockDestroy } from '../../domain/zone/dns/live-records.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { isLostWriteRace } from '../../domain/store/conditional-writes.ts';
import { readEnvironmentDnsState } from '../cloud/store/environment.ts';
import { readManifestOrThrow, readManifest } from '../cloud/store/zone-manifests.ts';
import { etagWriteCondition, putObject, type S3ObjectLocation } from '../cloud/store/objects.ts';
import { createDnsRecordLookups } from '../cloud/aws/dns-sources.ts';
import { planStore, readPlan } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { entriesWithPools } from '../../domain/zone/layout/pool-changes.ts';

/** Common input of zone manifest updates. It names the operation, which must have claimed the manifest. */
export interface ManifestChange extends S3ObjectLocation {
  readonly operation: string;
  readonly at: string;
}

/** Input for a zone's first manifest, which is built from the stored plan of `CreateZone`. */
export interface NewManifestInput extends ManifestChange {
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
}

export interface ManifestEntriesUpdate extends ManifestChange {
  readonly made: readonly ManifestEntry[];
  /** Dependencies of the steps in `made` that are not part of the zone's original plan. */
  readonly needs?: ZoneManifest['needs'];
  readonly state?: ZoneState;
}

const signalOf = () => Context.current().cancellationSignal;

/** Activities that update a zone manifest. Their input is only the change: a manifest can exceed the payload limit. */
export const manifestMutations = (
  { s3, route53 }: Pick<WorkerAwsClients, 's3' | 'route53'>,
  { dns }: Pick<ActivitySettings, 'dns'>,
) => {
  /** After a concurrent write, the next attempt reads the manifest again. */
  const replace = async (name: S3ObjectLocation, manifest: ZoneManifest, etag: string): Promise<void> => {
    try {
      await putObject(s3, name, JSON.stringify(manifest), { ifMatch: etag }, { signal: signalOf() });
    } catch (error) {
      throw isLostWriteRace(error) ? new NotYet(`"${name.key}" was modified concurrently`, 100) : error;
    }
  };
  const change = async (input: ManifestChange, next: (manifest: ZoneManifest) => ZoneManifest) => {
    const { manifest, etag } = await readManifestOrThrow(s3, input, signalOf());
    if (!isWriterOf(manifest, input.operation)) throw heldBy(input, manifest);
    await replace(input, next(manifest), etag);
  };
  const requireNoDnsTraffic = async (bucket: string, manifest: ZoneManifest) => {
    const { zone } = manifest;
    const why =
      whyTrafficBlocksZoneDestroy(zone, (await readEnvironmentDnsState(s3, bucket, signalOf()))?.record) ??
      whyDnsRecordsBlockDestroy(
        await findLiveRecords(manifest, createDnsRecordLookups(route53, dns, signalOf())),
      );
    if (why !== undefined) throw new ZonewrightError('Conflict', `Cannot destroy zone "${zone}": ${why}`);
  };
  return {
    /** Creates the manifest of a new zone. */
    'manifest.open': asActivity(
      'create the manifest',
      async ({ spec, facts, ...input }: NewManifestInput) => {
        const existing = await readManifest(s3, input, signalOf());
        if (existing?.manifest.operation === input.operation) return;
        if (existing && existing.manifest.state !== 'destroyed') throw heldBy(input, existing.manifest);
        const plan = await readPlan<'CreateZone'>(planStore(s3, input.bucket), input.operation, signalOf());
        const first = { ...newManifest(plan, spec, input.at, facts), operation: input.operation };
        await putObject(s3, input, JSON.stringify(first), etagWriteCondition(existing?.etag), {
          signal: signalOf(),
        });
      },
    ),

    /** Makes the operation the manifest's only writer, apart from those whose lease it shares, and sets the zone's state. */
    'manifest.hold': asActivity(
      'take ownership of the zone manifest',
      async ({ bucket, key, ...claim }: ManifestChange & ManifestClaim) => {
        const { manifest, etag } = await readManifestOrThrow(s3, { bucket, key }, signalOf());
        // Other operations cannot run on a zone that is being created or destroyed.
        if (claim.state === 'active') assertZoneActive(manifest);
        if (claim.state === 'destroying') await requireNoDnsTraffic(bucket, manifest);
        await replace({ bucket, key }, withWriter(manifest, claim), etag);
      },
    ),

    /** Writes the zone's new spec and image id to the manifest. */
    'manifest.specify': asActivity(
      'write the manifest',
      ({ spec, imageId, ...input }: ManifestChange & Pick<ZoneManifest, 'spec' | 'imageId'>) =>
        change(input, (manifest) => ({
          ...withSettings(manifest, { spec }),
          made: entriesWithPools(manifest, spec),
          imageId,
          updatedAt: input.at,
        })),
    ),

    /** Lets an update launch missing borders with a spec that it has yet to record. */
    'manifest.request': asActivity(
      'write the manifest',
      (input: ManifestChange & Pick<ZoneManifest, 'spec'>) =>
        change(input, (manifest) => ({
          ...withRequestedSettings(manifest, input.spec),
          updatedAt: input.at,
        })),
    ),

    /** Records that the zone's settings begin to change or, without `record`, that they have changed. */
    'manifest.settings': asActivity(
      'write the manifest',
      ({ record, ...input }: ManifestChange & { readonly record?: SettingsRecord }) =>
        change(input, (manifest) => ({
          ...(record ? withSettingsRecord(manifest, record) : withSettingsFinished(manifest)),
          updatedAt: input.at,
        })),
    ),

    /** Records the zone's new Kubernetes version and its image. */
    'manifest.upgrade': asActivity('write the manifest', (input: ManifestChange & NewKubernetesVersion) =>
      change(input, (manifest) => ({ ...withUpgradedKubernetes(manifest, input), updatedAt: input.at })),
    ),

    /** Records the result of a migration in the manifest. */
    'manifest.migrate': asActivity('write the manifest', (input: ManifestChange & MigrationResult) =>
      change(input, (manifest) => ({
        ...withMigrationResult(withSettings(manifest, { temporal: input.temporal }), input),
        updatedAt: input.at,
      })),
    ),

    /** Records the progress of turning on the encryption of Secrets. */
    'manifest.encryption': asActivity(
      'write the manifest',
      ({ secretsEncryption, ...input }: ManifestChange & Pick<ZoneManifest, 'secretsEncryption'>) =>
        change(input, (manifest) => ({ ...manifest, secretsEncryption, updatedAt: input.at })),
    ),

    /** Records the wave that an update begins or, without `wave`, that its workloads have been checked. */
    'manifest.wave': asActivity(
      'write the manifest',
      (input: ManifestChange & { readonly wave?: UncheckedWave }) =>
        change(input, (manifest) => ({ ...manifest, uncheckedWave: input.wave, updatedAt: input.at })),
    ),

    /** Records that a new director or border has passed its health check. */
    'manifest.proven': asActivity(
      'write the manifest',
      (input: ManifestChange & { readonly machine: string }) =>
        change(input, (manifest) => ({ ...withProvenMachine(manifest, input.machine), updatedAt: input.at })),
    ),

    /** Records that etcd has been restored on the director `machine`, which works. */
    'manifest.restored': asActivity(
      'write the manifest',
      (input: ManifestChange & { readonly machine: string }) =>
        change(input, (manifest) => ({
          ...withProvenMachine(manifest, input.machine),
          restoredAt: input.at,
          updatedAt: input.at,
        })),
    ),

    /** Records the progress of a key rotation. */
    'manifest.rotation': asActivity('write the manifest', (input: ManifestChange & RotationProgress) =>
      change(input, (manifest) => withRotationProgress(manifest, input)),
    ),

    /** Adds or updates resource entries, and optionally sets the zone's state. */
    'manifest.note': asActivity('write the manifest', (input: ManifestEntriesUpdate) =>
      change(input, (manifest) => {
        const grown = withStepDependencies(manifest, input.needs ?? {});
        const updated = input.made.reduce((all, entry) => withNotedEntry(all, entry, input.at), grown);
        return input.state === undefined ? updated : withZoneState(updated, input.state, input.at);
      }),
    ),

    /** Removes the entries of the given steps, and optionally sets the zone's state. */
    'manifest.forget': asActivity(
      'write the manifest',
      (input: ManifestChange & { readonly steps: readonly string[]; readonly state?: ZoneState }) =>
        change(input, (manifest) => {
          const updated = withForgottenEntries(manifest, input.steps, input.at);
          return input.state === undefined ? updated : withZoneState(updated, input.state, input.at);
        }),
    ),
  };
};

const heldBy = ({ bucket, key }: S3ObjectLocation, manifest: ZoneManifest): ZonewrightError =>
  new ZonewrightError(
    'Conflict',
    `Cannot write "${bucket}/${key}": zone "${manifest.zone}" is ${manifest.state} and held by operation "${manifest.operation ?? ''}"`,
    { details: { state: manifest.state, operation: manifest.operation } },
  );
