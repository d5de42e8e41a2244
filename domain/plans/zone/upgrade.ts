import { hashPlan } from '../hash.ts';
import { planFirstServices, plannedManifest } from '../service/new-zone.ts';
import { committedServiceSpecs, type ZoneState } from '../../services/state/zone-state.ts';
import { ZonewrightError } from '../../errors.ts';
import { GENESIS_DIRECTOR } from '../../hosts.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { machineNames, assertZoneActive, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { planZone } from './create.ts';
import type { Route53RecordSet } from '../../zone/dns/environment-records.ts';
import { planPromotion } from './promote.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { minorVersionOf } from '../../zone/spec/versions.ts';
import { dataVolumeStep } from '../../zone/steps/slot-steps.ts';
import { refuseUpgradeWithJobs } from '../../store/migrations/stateful-set-services.ts';
import { applicationOf } from '../../services/spec/deployment.ts';
import { hasPublicDomain, NO_PUBLIC_DOMAIN } from '../../zone/dns/public-domain.ts';

export interface UpgradeRequest {
  /** The spec of the new zone. */
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
  /** Names to point at the new zone in addition to the environment's wildcard. */
  readonly names: readonly string[];
  /** How long the new zone must serve before the old one is destroyed, in milliseconds. */
  readonly soakMs: number;
  readonly carryObjects?: boolean | undefined;
}

/** The replacement of one zone by a new one. Plain JSON. */
export interface UpgradePlan {
  readonly zone: string;
  readonly to: string;
  readonly domain: string;
  /** Hash of the plan that creates the new zone. */
  readonly creation: string;
  /** Names of the services to copy to the new zone. */
  readonly services: readonly string[];
  /** DNS names to point at the new zone. Empty if they do not point at the old zone, or are hosted in another account. */
  readonly names: readonly string[];
  readonly soakMs: number;
  /** Set if the old zone's Kubernetes objects are restored into the new one. */
  readonly carryObjects?: true;
  /** Set if the objects are restored before the services start, because pods from Kubernetes manifests may need them. */
  readonly objectsFirst?: true;
  /** Set if a service is a Deployment, whose live count the new zone takes over. */
  readonly hasDeployments?: true;
  /** Set if one of the zones has no public domain, so that the user must move the clients. */
  readonly userMovesClients?: true;
  /** Identifies the plan for approval. */
  readonly hash: string;
}

/** The current state that an upgrade is planned from. */
export interface UpgradeState {
  readonly manifest: ZoneManifest;
  readonly ground: Pick<ZoneState, 'recorded'>;
  /** Record sets of the environment's hosted zone. Empty if it is in another account. */
  readonly sets: readonly Route53RecordSet[];
}

/**
 * Plans the replacement of a zone by a new one, and checks that the new zone can run all its services.
 *
 * @throws {ZonewrightError} `Conflict` if the old zone is not active or its DNS records cannot be moved; `InvalidInput` if
 *   the new zone could not run a service
 */
export function planUpgrade(
  { manifest, ground: zoneState, sets }: UpgradeState,
  { spec, facts, names, soakMs, carryObjects }: UpgradeRequest,
  userDataOf: RenderUserData,
): UpgradePlan {
  assertZoneActive(manifest);
  const { zone } = manifest;
  const next = planZone(spec, facts, userDataOf);
  if (next.zone === zone)
    throw new ZonewrightError(
      'Conflict',
      `Cannot upgrade zone "${zone}" to itself: the new zone needs a different number`,
    );
  mustLoseNothing(manifest);
  if (carryObjects) assertNotOlderKubernetes(manifest, spec);
  const services = committedServiceSpecs(zoneState);
  refuseUpgradeWithJobs(zone, services);
  planFirstServices(plannedManifest(next, spec, facts), services);
  const plan = {
    zone,
    to: next.zone,
    domain: next.domain,
    creation: next.hash,
    services: Object.keys(services).toSorted(),
    names: namesToMove(manifest, names, sets),
    soakMs,
    ...(carryObjects ? { carryObjects } : {}),
    ...(carryObjects && Object.values(services).some(({ from }) => from)
      ? { objectsFirst: carryObjects }
      : {}),
    ...(Object.values(services).some(applicationOf) && { hasDeployments: true as const }),
    ...(![manifest.spec, spec].every(hasPublicDomain) && { userMovesClients: true as const }),
  };
  if (plan.names.length > 0 && plan.userMovesClients)
    throw new ZonewrightError(
      'Conflict',
      `Cannot upgrade zone "${zone}": ${plan.names.join(', ')} point at it, and the new zone has ${NO_PUBLIC_DOMAIN}; remove that key, or first run "zonewright zone promote ${zone} --withdraw"`,
    );
  return { ...plan, hash: hashPlan({ upgrade: plan }) };
}

/** @throws {ZonewrightError} `Conflict` if the zone has data volumes or hosts, which the new zone would not get */
function mustLoseNothing({ zone, made, facts }: ZoneManifest): void {
  const kept = made.filter(
    ({ kind, step }) => kind === 'host' || step === dataVolumeStep(step.split('/')[1] ?? ''),
  );
  if (kept.length === 0) return;
  const why = `an upgrade does not move data volumes or non-EC2 hosts: ${machineNames({ made: kept }).join(', ')}`;
  const how =
    facts?.genesis && kept.length === 1
      ? `first replace the genesis host by an EC2 director with "zonewright node replace ${zone} ${GENESIS_DIRECTOR.name}"`
      : 'create the new zone, move the data and hosts to it yourself, then promote it and destroy the old zone';
  throw new ZonewrightError('Conflict', `Cannot upgrade zone "${zone}": ${why}; ${how}`);
}

/** @throws {ZonewrightError} `Conflict`, because RestoreObjects would refuse the backup once the new zone is up */
function assertNotOlderKubernetes({ zone, spec }: ZoneManifest, next: ZoneSpec): void {
  const from = spec.kubernetes.version;
  const to = next.kubernetes.version;
  if (minorVersionOf(to) >= minorVersionOf(from)) return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot carry the objects of zone "${zone}" from Kubernetes ${from} to ${to}: expected the same minor version or a newer one`,
  );
}

/** Returns the environment's DNS names to point at the new zone: all if they point at the old zone, otherwise none. */
function namesToMove(
  manifest: ZoneManifest,
  names: readonly string[],
  sets: readonly Route53RecordSet[],
): string[] {
  if (manifest.facts?.environmentHostedZoneId === undefined || !hasPublicDomain(manifest.spec)) return [];
  const { from, records, before } = planPromotion(manifest, { names, withdraw: false }, sets);
  if (before.some(({ weighted }) => weighted?.identifier === manifest.zone))
    throw new ZonewrightError(
      'Conflict',
      `Cannot upgrade zone "${manifest.zone}": it shares the environment's DNS traffic with another zone; first promote one of them without --share`,
    );
  return from === manifest.zone ? records.map(({ name }) => name) : [];
}
