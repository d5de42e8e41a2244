import { Context } from '@temporalio/activity';
import { leadsTo } from '../../domain/environment.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  mustBeActive,
  newManifest,
  withMade,
  withMigrated,
  withNeeds,
  withoutMade,
  withState,
  type ManifestEntry,
  type Migrated,
  type ZoneManifest,
  type ZoneState,
} from '../../domain/zone/state/manifest.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { stillLed, stillLedText } from '../../domain/zone/dns/live-records.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readEnvironment } from '../cloud/store/environment.ts';
import { mustReadManifest, readManifest } from '../cloud/store/manifests.ts';
import { overSeen, putObject, type ObjectName } from '../cloud/store/objects.ts';
import { nameSources } from '../cloud/aws/dns-sources.ts';
import { planStore, readPlan } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

/** Every change says who makes it: a manifest has one writer at a time. */
export interface ManifestChange extends ObjectName {
  readonly operation: string;
  readonly at: string;
}

/** The first manifest of a zone is written from the plan that its creation keeps. */
export interface ManifestOpening extends ManifestChange {
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
}

export interface ManifestNote extends ManifestChange {
  readonly made: readonly ManifestEntry[];
  /** What the steps of `made` need, where the zone's own plan does not say it. */
  readonly needs?: ZoneManifest['needs'];
  readonly state?: ZoneState;
}

const signalOf = () => Context.current().cancellationSignal;

/** A zone's manifest grows with the zone, so histories carry what changes, never the whole. */
export const manifestMutations = (
  { s3, route53 }: Pick<Clients, 's3' | 'route53'>,
  { dns }: Pick<ActivitySettings, 'dns'>,
) => {
  const change = async (input: ManifestChange, next: (manifest: ZoneManifest) => ZoneManifest) => {
    const { manifest, etag } = await mustReadManifest(s3, input, signalOf());
    if (manifest.operation !== input.operation) throw heldBy(input, manifest);
    await putObject(s3, input, JSON.stringify(next(manifest)), { ifMatch: etag }, { signal: signalOf() });
  };
  const mustLeadElsewhere = async (bucket: string, manifest: ZoneManifest) => {
    const { zone } = manifest;
    const why =
      leadsTo(zone, (await readEnvironment(s3, bucket, signalOf()))?.record) ??
      stillLedText(await stillLed(manifest, nameSources(route53, dns, signalOf())));
    if (why !== undefined) throw new ZonewrightError('Conflict', `Cannot destroy zone "${zone}": ${why}`);
  };
  return {
    /** Begins the manifest of a zone that is not there yet. */
    'manifest.open': asActivity('begin the manifest', async ({ spec, facts, ...input }: ManifestOpening) => {
      const there = await readManifest(s3, input, signalOf());
      if (there?.manifest.operation === input.operation) return;
      if (there && there.manifest.state !== 'destroyed') throw heldBy(input, there.manifest);
      const plan = await readPlan<'CreateZone'>(planStore(s3, input.bucket), input.operation, signalOf());
      const first = { ...newManifest(plan, spec, input.at, facts), operation: input.operation };
      await putObject(s3, input, JSON.stringify(first), overSeen(there?.etag), { signal: signalOf() });
    }),

    /** Takes over the manifest of a zone, to change the zone. */
    'manifest.hold': asActivity(
      'hold the manifest',
      async ({ state, operation, at, ...name }: ManifestChange & { readonly state: ZoneState }) => {
        const { manifest, etag } = await mustReadManifest(s3, name, signalOf());
        // What is being made or destroyed is no zone that other operations can work on.
        if (state === 'active') mustBeActive(manifest);
        if (state === 'destroying') await mustLeadElsewhere(name.bucket, manifest);
        const held = { ...withState(manifest, state, at), operation };
        await putObject(s3, name, JSON.stringify(held), { ifMatch: etag }, { signal: signalOf() });
      },
    ),

    /** Writes what the zone is to be from now on. */
    'manifest.specify': asActivity(
      'write the manifest',
      ({ spec, imageId, ...input }: ManifestChange & Pick<ZoneManifest, 'spec' | 'imageId'>) =>
        change(input, (manifest) => ({ ...manifest, spec, imageId, updatedAt: input.at })),
    ),

    'manifest.migrate': asActivity('write the manifest', (input: ManifestChange & Migrated) =>
      change(input, (manifest) => ({ ...withMigrated(manifest, input), updatedAt: input.at })),
    ),

    'manifest.note': asActivity('write the manifest', (input: ManifestNote) =>
      change(input, (manifest) => {
        const grown = withNeeds(manifest, input.needs ?? {});
        const noted = input.made.reduce((all, entry) => withMade(all, entry, input.at), grown);
        return input.state === undefined ? noted : withState(noted, input.state, input.at);
      }),
    ),

    'manifest.forget': asActivity(
      'write the manifest',
      (input: ManifestChange & { readonly steps: readonly string[]; readonly state?: ZoneState }) =>
        change(input, (manifest) => {
          const less = withoutMade(manifest, input.steps, input.at);
          return input.state === undefined ? less : withState(less, input.state, input.at);
        }),
    ),
  };
};

const heldBy = ({ bucket, key }: ObjectName, manifest: ZoneManifest): ZonewrightError =>
  new ZonewrightError(
    'Conflict',
    `Cannot write "${bucket}/${key}": zone "${manifest.zone}" is ${manifest.state} by operation "${manifest.operation ?? ''}"`,
    { details: { state: manifest.state, operation: manifest.operation } },
  );
