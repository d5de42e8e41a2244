import { canonicalJson, sha256Hex } from './hash.ts';
import { planApply } from './services/plan/apply.ts';
import { zoneStateOf, specsOf, type ZoneState } from './services/plan/zone-state.ts';
import { rollOptionsSchema } from './services/plan/roll.ts';
import type { ServicesSpec } from './services/spec/spec.ts';
import { ZonewrightError } from './errors.ts';
import type { ZoneFacts } from './zone/layout/facts.ts';
import type { UserDataOf } from './zone/steps/machine-steps.ts';
import {
  machineNames,
  mustBeActive,
  newManifest,
  type ManifestEntry,
  type ZoneManifest,
} from './zone/state/manifest.ts';
import { planZone, type ZonePlan } from './zone/operations/create.ts';
import { type RecordSetSeen } from './zone/dns/environment-records.ts';
import { planPromotion } from './zone/operations/promote.ts';
import type { ZoneSpec } from './zone/spec/spec.ts';
import { dataVolumeStep } from './zone/steps/slot-steps.ts';

export interface UpgradeRequest {
  /** What the zone is to be that takes the place of the other. */
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
  /** Names that follow the promoted zone beside the wildcard of the environment. */
  readonly names: readonly string[];
  /** How long the new zone has to serve before the old one may go, milliseconds. */
  readonly soakMs: number;
}

/** How one zone takes the place of another. Plain JSON. */
export interface UpgradePlan {
  readonly zone: string;
  readonly to: string;
  readonly domain: string;
  /** Hash of the plan by which the new zone is created. */
  readonly creation: string;
  /** Names of the services that it is given. */
  readonly services: readonly string[];
  /** Names of the environment that are led to it: none where they do not lead to the old one, or are kept elsewhere. */
  readonly names: readonly string[];
  readonly soakMs: number;
  /** What an approval is given for. */
  readonly hash: string;
}

/** What a plan is made from besides what is asked for. */
export interface UpgradeState {
  readonly manifest: ZoneManifest;
  readonly ground: Pick<ZoneState, 'recorded'>;
  /** Record sets of the environment's hosted zone; none where that is in another account. */
  readonly sets: readonly RecordSetSeen[];
}

/**
 * Plans how a zone takes the place of another, down to whether it can run the services of that one.
 *
 * @throws {ZonewrightError} `Conflict` where the old one is not active, or its names cannot be moved; `InvalidInput` where
 *   the new one could not run a service
 */
export function planUpgrade(
  { manifest, ground, sets }: UpgradeState,
  { spec, facts, names, soakMs }: UpgradeRequest,
  userDataOf: UserDataOf,
): UpgradePlan {
  mustBeActive(manifest);
  const { zone } = manifest;
  const next = planZone(spec, facts, userDataOf);
  if (next.zone === zone)
    throw new ZonewrightError(
      'Conflict',
      `Cannot upgrade zone "${zone}" by itself: the new one needs a number of its own`,
    );
  mustLoseNothing(manifest);
  const services = specsOf(ground);
  mustRun(next, spec, facts, services);
  const plan = {
    zone,
    to: next.zone,
    domain: next.domain,
    creation: next.hash,
    services: Object.keys(services).toSorted(),
    names: ledTo(manifest, names, sets),
    soakMs,
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ upgrade: plan })) };
}

/** @throws {ZonewrightError} `Conflict` where the zone has data that would go with it, or hosts that the next would lack */
function mustLoseNothing({ zone, made }: ZoneManifest): void {
  const kept = made.filter(
    ({ kind, step }) => kind === 'host' || step === dataVolumeStep(step.split('/')[1] ?? ''),
  );
  if (kept.length === 0) return;
  const why = `nothing takes the data volumes and hosts along: ${machineNames({ made: kept }).join(', ')}`;
  const how = 'create the next zone, move them, then promote it and destroy this one';
  throw new ZonewrightError('Conflict', `Cannot upgrade zone "${zone}": ${why}; ${how}`);
}

/** Whoever has other groups of nodes, or no certificates, may not be able to run all. @throws {InvalidInput} */
function mustRun(plan: ZonePlan, spec: ZoneSpec, facts: ZoneFacts, services: ServicesSpec): void {
  const made = plan.steps.map((step): ManifestEntry => {
    const owner = {
      environment: plan.environment,
      operation: 'planned',
      step: step.step,
      incarnation: 1,
      name: step.name,
    };
    return { step: step.step, kind: step.kind, owner, plan: step.plan, ref: { id: step.step } };
  });
  const ground = zoneStateOf(
    { ...newManifest(plan, spec, new Date(0).toISOString(), facts), made },
    undefined,
  );
  planApply({ ground, services, running: {}, options: rollOptionsSchema.parse({}), prune: false });
}

/** Names of the environment that follow a zone: all or none, since they are moved together. */
function ledTo(manifest: ZoneManifest, names: readonly string[], sets: readonly RecordSetSeen[]): string[] {
  if (manifest.facts?.environmentHostedZoneId === undefined) return [];
  const { from, records, before } = planPromotion(manifest, { names, withdraw: false }, sets);
  if (before.some(({ weighted }) => weighted?.identifier === manifest.zone))
    throw new ZonewrightError(
      'Conflict',
      `Cannot upgrade zone "${manifest.zone}": it shares the names of the environment with another one; promote one of them for all before`,
    );
  return from === manifest.zone ? records.map(({ name }) => name) : [];
}
