/** Plans a new zone from a backup, and refuses everything that would make it fail after the zone has been created. */
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { requireObjectSource } from '../../objects/source.ts';
import { hashPlan } from '../hash.ts';
import { planFirstServices, plannedManifest } from '../service/new-zone.ts';
import type { RollPlan } from '../service/roll.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';
import { resolveSecretVersions, type SecretVersionsByName } from '../../services/state/secret-versions.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { planZone } from '../zone/create.ts';
import { signInSecretName } from '../../zone/spec/sign-in.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { zoneName } from '../../zone/spec/zone-names.ts';
import type { Tags } from '../../zone/state/releases.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import type { RecoverySource } from '../../recovery/source.ts';
import type { ReleasedService } from '../application/plan.ts';
import type { RegistryMap } from '../../registry-map.ts';
import { mapImagesOfServices } from '../../recovery/service-images.ts';
import { assertImageStartsServices } from '../../zone/state/supported-machines.ts';

/** The HTTP request that shows whether a service answers through the router. */
export interface ServiceRequest {
  readonly path: string;
  /** If true the response must be a success. Otherwise any response of the service counts. */
  readonly isHealthCheck: boolean;
}

export interface ServiceCheck {
  readonly service: string;
  readonly instances: number;
  /** Absent if the service is not published over HTTP, or needs a sign-in. */
  readonly request?: ServiceRequest;
}

export interface SecretVersionRef {
  readonly name: string;
  readonly version: string;
}

/** The part of the plan that the workflow reads. Plain JSON. */
export interface RecoveryOutline {
  /** The new zone. */
  readonly zone: string;
  readonly domain: string;
  readonly sourceZone: string;
  readonly backup: string;
  readonly backupStartedAt: string;
  /** Hash of the plan that creates the new zone. */
  readonly creation: string;
  readonly services: readonly ServiceCheck[];
  /** The secrets that the services get. */
  readonly secrets: readonly SecretVersionRef[];
  /** The secrets whose version in the backup no longer exists, so that the services get the latest. */
  readonly replacedSecrets: readonly string[];
  /** The entries of `--map-registry`. */
  readonly mapRegistry?: string[];
  readonly hash: string;
}

export interface RecoveryPlan<Outline extends RecoveryOutline = RecoveryOutline> {
  readonly outline: Outline;
  readonly services: ServicesSpec;
}

export interface NewZone {
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
  /** The tags of the zone's image. Absent if it is not baked yet. */
  readonly image: Tags | undefined;
  readonly mapRegistry?: RegistryMap | undefined;
}

/** @throws {ZonewrightError} `InvalidInput` if the zone could not read the backup or run its services */
export function planRecovery(
  source: RecoverySource,
  { spec, facts, image, mapRegistry = [] }: NewZone,
  userDataOf: RenderUserData,
): RecoveryPlan {
  const { backup, set } = source;
  const creation = planZone(spec, facts, userDataOf);
  const manifest = plannedManifest(creation, spec, facts);
  requireObjectSource(manifest, backup, set);
  assertImageStartsServices(creation.zone, facts.imageId, image);
  const where = `the services of backup "${backup.backup}" in ${creation.zone}`;
  const { services, replacedSecrets } = withExistingSecrets(
    mapImagesOfServices(source.services, mapRegistry),
    source.secrets,
    where,
  );
  const { rolls, releases = [] } = withIssuesOf(where, () => planFirstServices(manifest, services));
  const released = releases.flatMap((one) => one.services);
  assertSignInSecretExists(creation.zone, [...rolls, ...released], source.secrets);
  const outline = {
    zone: creation.zone,
    domain: creation.domain,
    sourceZone: set.zone,
    backup: backup.backup,
    backupStartedAt: backup.startedAt,
    creation: creation.hash,
    services: [...rolls.map(serviceCheckOf), ...released.map(deploymentCheckOf)],
    secrets: secretVersionsOf(services),
    replacedSecrets,
    ...(mapRegistry.length > 0 && { mapRegistry: [...mapRegistry] }),
  };
  // The date is left out, because the catalogue corrects it when a later backup shows that a clock was wrong.
  const approved = { ...outline, backupStartedAt: null, snapshot: backup.snapshot?.sha256, specs: services };
  return { outline: { ...outline, hash: hashPlan({ recovery: approved }) }, services };
}

/** The child operations address the zone by its name, and create it from its specification. */
export function assertNamesZone(zone: string, spec: ZoneSpec): void {
  const expected = zoneName(spec.zone);
  if (zone === expected) return;
  throw new InvalidInput('the input of RecoverZone', [
    { path: 'zone', value: zone, expected: `"${expected}", as in "spec.zone"` },
  ]);
}

function withIssuesOf<T>(where: string, plan: () => T): T {
  try {
    return plan();
  } catch (cause) {
    throw cause instanceof InvalidInput ? new InvalidInput(where, cause.issues, { cause }) : cause;
  }
}

/**
 * Keeps the secret versions of the backup if they still exist. Otherwise the latest is used, since no command can
 * bring back a version.
 *
 * @throws {InvalidInput} naming each secret that does not exist at all
 */
function withExistingSecrets(
  services: ServicesSpec,
  known: SecretVersionsByName,
  where: string,
): { readonly services: ServicesSpec; readonly replacedSecrets: readonly string[] } {
  const replaced = new Set<string>();
  const unpinned = Object.entries(services).map(([service, spec]) => {
    const secrets = spec.secrets?.map((secret) => {
      const { version = '', ...latest } = secret;
      if (Object.hasOwn(known, secret.name) && known[secret.name]?.includes(version)) return secret;
      replaced.add(secret.name);
      return latest;
    });
    return [service, { ...spec, ...(secrets && { secrets }) }] as const;
  });
  return {
    services: resolveSecretVersions(Object.fromEntries(unpinned), known, where),
    replacedSecrets: [...replaced].toSorted(),
  };
}

function assertSignInSecretExists(
  zone: string,
  rolls: readonly Pick<RollPlan, 'service' | 'definition'>[],
  known: SecretVersionsByName,
): void {
  const name = signInSecretName(zone);
  const user = rolls.find(({ definition }) => definition.signIn);
  if (user === undefined || Object.hasOwn(known, name)) return;
  throw new ZonewrightError(
    'InvalidInput',
    `Cannot start "${user.service}" in ${zone}: it needs a sign-in, but the zone's OAuth client secret is missing; run "zonewright secret set ${name}"`,
  );
}

function serviceCheckOf({ service, next, definition, shape: { health } }: RollPlan): ServiceCheck {
  const check = { service, instances: next.count };
  if (definition.scheme === 'tcp' || definition.signIn) return check;
  const isHealthCheck = health.type === 'http' && health.port === definition.port;
  return { ...check, request: { path: isHealthCheck ? health.path : '/', isHealthCheck } };
}

/** The release has waited for all pods of the Deployment, whose number only the restored cluster knows. */
function deploymentCheckOf({ service, spec, definition }: ReleasedService): ServiceCheck {
  const instances = spec.from?.replicas === 0 ? 0 : 1;
  const isAsked = instances > 0 && definition.scheme !== 'tcp' && !definition.signIn;
  return { service, instances, ...(isAsked && { request: { path: '/', isHealthCheck: false } }) };
}

function secretVersionsOf(services: ServicesSpec): SecretVersionRef[] {
  const all = Object.values(services).flatMap(({ secrets = [] }) => secrets);
  const distinct = new Map(all.map(({ name, version = '' }) => [`${name} ${version}`, { name, version }]));
  return [...distinct.values()];
}
