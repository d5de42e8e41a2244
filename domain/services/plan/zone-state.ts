import { SERVICES_AUTHORITY } from '../../pki/authorities.ts';
import type { PlanOf } from '../../resources/index.ts';
import { authorityStep } from '../../zone/steps/access-steps.ts';
import type { ManifestEntry, ZoneManifest } from '../../zone/state/manifest.ts';
import type { ImageRules } from '../../zone/spec/image-rules.ts';
import { carriesPods, groupsIn } from '../../zone/spec/node-labels.ts';
import { placeWithout, type WorkerNode } from './placement.ts';
import { emptyRecord, type RecordedService, type ServicesRecord } from '../state/record.ts';
import { isSame } from '../../same.ts';
import type { ServicesSpec } from '../spec/spec.ts';

/** What a plan about services needs to know of their zone. */
export interface ZoneState {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  /** Domain of users, where the zone serves public names by HTTPS. */
  readonly publicDomain?: string | undefined;
  /** Whether people can sign in there. */
  readonly hasSignIn?: boolean;
  readonly zoneCreatedAt: string;
  readonly workers: readonly WorkerNode[];
  /** TCP ports of the borders that are open to everybody. */
  readonly publicPorts: readonly number[];
  /** Which images it runs. */
  readonly images?: ImageRules;
  /** Folders that its services may mount beyond the usual ones. */
  readonly hostVolumes?: readonly string[];
  /** Whether it has the authority that signs for services: earlier versions made zones without. */
  readonly hasServicesAuthority?: boolean;
  /** Whether it has a Prometheus of its own that sees all requests: each border has one, which asks its own router. */
  readonly isMonitored?: boolean;
  readonly recorded: Readonly<Record<string, RecordedService>>;
  /** When that was written. */
  readonly recordedAt?: string;
}

/** @param record as it lies in the zone store; that of an earlier zone of the same name counts for nothing */
export function zoneStateOf(manifest: ZoneManifest, record: ServicesRecord | undefined): ZoneState {
  const { zone, environment, domain, createdAt, made, spec } = manifest;
  const { services: recorded, updatedAt: recordedAt } = currentRecord(manifest, record);
  return {
    zone,
    environment,
    domain,
    publicDomain: spec.https && (spec.https.domain ?? domain),
    hasSignIn: spec.signIn !== undefined,
    zoneCreatedAt: createdAt,
    workers: made.flatMap(workerOf),
    publicPorts: spec.border.publicPorts,
    images: spec.containerImages,
    ...(spec.hostVolumes && { hostVolumes: spec.hostVolumes }),
    hasServicesAuthority: made.some(({ step }) => step === authorityStep(SERVICES_AUTHORITY)),
    isMonitored: spec.monitoring === true && spec.border.count === 1,
    recorded,
    recordedAt,
  };
}

/** The services of a zone as they were applied last. */
export const specsOf = ({ recorded }: Pick<ZoneState, 'recorded'>): ServicesSpec =>
  Object.fromEntries(Object.entries(recorded).map(([service, { spec }]) => [service, spec]));

/** Services some of whose workers are gone, each with those that step in, as the cordons of the former had it. */
export const movedServices = ({ workers, recorded }: ZoneState): ZoneState['recorded'] =>
  Object.fromEntries(
    Object.entries(recorded).flatMap(([service, { placement, ...one }]) => {
      const next = placement && placeWithout(service, placement, workers);
      return next && !isSame(next, placement) ? [[service, { ...one, placement: next }]] : [];
    }),
  );

/** Nodes take work once they are admitted. */
function workerOf({ kind, step, plan, ref }: ManifestEntry): WorkerNode[] {
  if (kind !== 'node-admission' || ref === undefined) return [];
  const { instanceId, labels } = plan as PlanOf<'node-admission'>;
  if (!carriesPods(labels)) return [];
  const availabilityZone = labels['topology.kubernetes.io/zone'] ?? '';
  return [{ machine: step.split('/')[1] ?? '', instanceId, availabilityZone, groups: groupsIn(labels) }];
}

export const currentRecord = (
  { zone, createdAt }: Pick<ZoneManifest, 'zone' | 'createdAt'>,
  record: ServicesRecord | undefined,
): ServicesRecord =>
  record?.zoneCreatedAt === createdAt ? record : emptyRecord(zone, createdAt, new Date(0).toISOString());
