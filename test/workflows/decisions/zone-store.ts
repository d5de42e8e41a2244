import { ZonewrightError } from '../../../domain/errors.ts';
import { zoneStateOf, committedServiceSpecs } from '../../../domain/services/state/zone-state.ts';
import { serializeServicesSpec, type ServicesSpec } from '../../../domain/services/spec/spec.ts';
import type { RecordedService } from '../../../domain/services/state/record.ts';
import { hashOfDestroyPlan, nextResourcesToDelete } from '../../../domain/plans/zone/destroy.ts';
import {
  zoneOverview,
  assertZoneActive,
  newManifest,
  selectManifestEntries,
  resourceRefsByStep,
  withMigrationResult,
  withRotationProgress,
  withStepDependencies,
  withZoneState,
  withWriter,
  isWriterOf,
  type ZoneManifest,
  assertZoneIsNew,
} from '../../../domain/zone/state/zone-manifest.ts';
import { withUpgradedKubernetes } from '../../../domain/zone/state/kubernetes-versions.ts';
import type { ZonePlan } from '../../../domain/plans/zone/create.ts';
import type { Responses } from './response-types.ts';
import type { World } from './world.ts';
import { withRequestedSettings, withSettings } from '../../../domain/zone/layout/former-settings.ts';
import {
  withForgottenEntries,
  withNotedEntry,
  withProvenMachine,
} from '../../../domain/zone/layout/proven-settings.ts';
import { withSettingsFinished, withSettingsRecord } from '../../../domain/plans/zone/update-settings.ts';
import { workerNodeInstanceIds } from '../../../domain/zone/layout/pools.ts';
import { withMovedServices } from '../../../domain/services/state/successors.ts';
import { entriesWithPools } from '../../../domain/zone/layout/pool-changes.ts';

export const manifestOf = ({ manifest }: World): ZoneManifest => {
  if (manifest) return manifest;
  throw new ZonewrightError('InvalidInput', 'Cannot find zone: there is no manifest');
};

/** The uploaded services file with this digest, or no services if there is no digest. */
export const uploadedServices = (world: World | undefined, digest: string | undefined): ServicesSpec =>
  world === undefined || digest === undefined
    ? {}
    : (world.sent[digest] ?? uploadedServices(world.beside, digest));

const change = (world: World, operation: string, next: (manifest: ZoneManifest) => ZoneManifest): void => {
  const manifest = manifestOf(world);
  if (!isWriterOf(manifest, operation))
    throw new ZonewrightError('Conflict', `Cannot write the manifest: "${manifest.operation}" holds it`);
  world.manifest = next(manifest);
};

type StoreActivity = Extract<
  keyof Responses,
  | `manifest.${string}`
  | 'services.copy'
  | 'services.ground'
  | 'services.names'
  | 'services.note'
  | 'services.moved'
>;

/** The zone store activities, using the real domain logic on an in-memory manifest and services record. */
export const zoneStore: Pick<Responses, StoreActivity> = {
  'manifest.writable': ({ operation }, world) => assertZoneIsNew(world.manifest, operation),
  'manifest.open': ({ spec, facts, operation, at }, world) => {
    if (world.manifest && world.manifest.state !== 'destroyed')
      throw new ZonewrightError('Conflict', `Cannot begin the manifest: the zone is ${world.manifest.state}`);
    const first = newManifest(JSON.parse(world.plan) as ZonePlan, spec, at, facts);
    world.manifest = { ...first, operation };
  },
  'manifest.hold': (claim, world) => {
    if (claim.state === 'active') assertZoneActive(manifestOf(world));
    world.manifest = withWriter(manifestOf(world), claim);
  },
  'manifest.specify': ({ spec, imageId, operation }, world) =>
    change(world, operation, (manifest) => ({
      ...withSettings(manifest, { spec }),
      made: entriesWithPools(manifest, spec),
      imageId,
    })),
  'manifest.request': ({ spec, operation }, world) =>
    change(world, operation, (manifest) => withRequestedSettings(manifest, spec)),
  'manifest.settings': ({ record, operation }, world) =>
    change(world, operation, (manifest) =>
      record ? withSettingsRecord(manifest, record) : withSettingsFinished(manifest),
    ),
  'manifest.encryption': ({ secretsEncryption, operation }, world) =>
    change(world, operation, (manifest) => ({ ...manifest, secretsEncryption })),
  'manifest.wave': ({ wave, operation }, world) =>
    change(world, operation, (manifest) => ({ ...manifest, uncheckedWave: wave })),
  'manifest.proven': ({ machine, operation }, world) =>
    change(world, operation, (manifest) => withProvenMachine(manifest, machine)),
  'manifest.restored': ({ machine, operation, at }, world) =>
    change(world, operation, (manifest) => ({ ...withProvenMachine(manifest, machine), restoredAt: at })),
  'manifest.rotation': (input, world) =>
    change(world, input.operation, (manifest) => withRotationProgress(manifest, input)),
  'manifest.upgrade': (input, world) =>
    change(world, input.operation, (manifest) => withUpgradedKubernetes(manifest, input)),
  'manifest.migrate': (input, world) =>
    change(world, input.operation, (manifest) =>
      withMigrationResult(withSettings(manifest, { temporal: input.temporal }), input),
    ),
  'manifest.note': ({ made, needs = {}, state, operation, at }, world) =>
    change(world, operation, (manifest) => {
      const noted = made.reduce(
        (all, entry) => withNotedEntry(all, entry, at),
        withStepDependencies(manifest, needs),
      );
      return state === undefined ? noted : withZoneState(noted, state, at);
    }),
  'manifest.forget': ({ steps, state, operation, at }, world) =>
    change(world, operation, (manifest) => {
      const less = withForgottenEntries(manifest, steps, at);
      return state === undefined ? less : withZoneState(less, state, at);
    }),
  'manifest.about': (_name, world) => zoneOverview(manifestOf(world)),
  'manifest.workers': (_name, world) => workerNodeInstanceIds(manifestOf(world)),
  'manifest.parts': (wanted, world) => selectManifestEntries(manifestOf(world), wanted),
  'manifest.summary': (_name, world) => {
    const manifest = manifestOf(world);
    const { zone, domain, environment, state, createdAt, made, shared } = manifest;
    const kept = made.filter(({ step }) => shared.includes(step));
    return {
      zone,
      domain,
      environment,
      state,
      createdAt,
      parts: made.length - kept.length,
      kept: [...resourceRefsByStep(kept).values()].map(({ id }) => id),
      destroyHash: hashOfDestroyPlan(manifest),
    };
  },
  'manifest.nextToGo': ({ limit }, world) => nextResourcesToDelete(manifestOf(world)).slice(0, limit),
  'services.copy': (_zones, world) => {
    const services = committedServiceSpecs({ recorded: world.services });
    const { digest } = serializeServicesSpec(services);
    world.sent = { ...world.sent, [digest]: services };
    return digest;
  },
  'services.names': ({ services }, world) => [
    ...new Set([...Object.keys(world.services), ...Object.keys(uploadedServices(world, services))]),
  ],
  'services.ground': ({ services }, world) => {
    assertZoneActive(manifestOf(world));
    const recorded = Object.entries(world.services).filter(([name]) => services.includes(name));
    return { recorded: Object.fromEntries(recorded) };
  },
  'services.moved': (_name, world) => {
    const ground = { ...zoneStateOf(manifestOf(world), undefined), recorded: world.services };
    world.services = withMovedServices({ services: world.services }, ground.workers).services;
  },
  'services.note': ({ services }, world) => {
    const all: Record<string, RecordedService | null> = { ...world.services, ...services };
    world.services = Object.fromEntries(
      Object.entries(all).filter((entry): entry is [string, RecordedService] => entry[1] !== null),
    );
  },
};
