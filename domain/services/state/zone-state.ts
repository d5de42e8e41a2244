import { SERVICES_AUTHORITY } from '../../pki/authorities.ts';
import type { PlanOf } from '../../resources/index.ts';
import { certificateAuthorityStepId } from '../../zone/steps/access-steps.ts';
import type { ManifestEntry, ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { ContainerImagePolicy } from '../../zone/spec/image-rules.ts';
import { nodeAcceptsPods, schedulingGroupsInLabels } from '../../zone/spec/node-labels.ts';
import type { WorkerNode } from '../spec/placement.ts';
import { emptyServicesRecord, type RecordedService, type ServicesRecord } from './record.ts';
import { committedVersionOf } from './committed.ts';
import type { ServiceSpec } from '../spec/service.ts';
import type { ServicesSpec } from '../spec/spec.ts';
import { isDedicatedNode } from '../../machines/taints.ts';
import { hasPublicDomain } from '../../zone/dns/public-domain.ts';
import { zoneEndpoints } from '../../zone/layout/endpoints.ts';
import type { WorkerPool } from '../../zone/spec/machine-fields.ts';
import { hasScalingPool } from '../../zone/spec/pool-size.ts';

/** The state of a zone that service plans are computed from. */
export interface ZoneState {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  /** The DNS domain of the services' public host names; set only if the zone has HTTPS. */
  readonly publicDomain?: string | undefined;
  /** Where clients reach the borders; set only if the zone has no public domain. */
  readonly borderAddress?: string;
  /** True if the zone has an OpenID provider for sign-in. */
  readonly hasSignIn?: boolean;
  readonly zoneCreatedAt: string;
  readonly workers: readonly WorkerNode[];
  /** The zone's pools. Absent if none of them scales. */
  readonly pools?: readonly WorkerPool[] | undefined;
  /** The TCP ports of borders that are open to the internet. */
  readonly publicPorts: readonly number[];
  /** The container images that the zone allows. */
  readonly images?: ContainerImagePolicy;
  /** Host paths that services may mount in addition to the standard ones. */
  readonly hostVolumes?: readonly string[];
  /** True if the zone has the CA that signs service credentials. Zones of earlier releases lack it. */
  readonly hasServicesAuthority?: boolean;
  /** True if one Prometheus sees all requests. Each border's Prometheus scrapes only its own router. */
  readonly isMonitored?: boolean;
  readonly recorded: Readonly<Record<string, RecordedService>>;
  /** When `recorded` was last written. */
  readonly recordedAt?: string;
}

/** Builds the planning state from a zone's manifest and services record. A record of a former zone is ignored. */
export function zoneStateOf(manifest: ZoneManifest, record: ServicesRecord | undefined): ZoneState {
  const { zone, environment, domain, createdAt, made, spec } = manifest;
  const { services: recorded, updatedAt: recordedAt } = currentServicesRecord(manifest, record);
  return {
    zone,
    environment,
    domain,
    publicDomain: spec.https && (spec.https.domain ?? domain),
    ...(!hasPublicDomain(spec) && { borderAddress: zoneEndpoints(manifest).name }),
    hasSignIn: spec.signIn !== undefined,
    zoneCreatedAt: createdAt,
    workers: made.flatMap(workerOf),
    ...(hasScalingPool(spec) && { pools: spec.workers }),
    publicPorts: spec.border.publicPorts,
    images: spec.containerImages,
    ...(spec.hostVolumes && { hostVolumes: spec.hostVolumes }),
    hasServicesAuthority: made.some(({ step }) => step === certificateAuthorityStepId(SERVICES_AUTHORITY)),
    isMonitored: spec.monitoring === true && spec.border.count === 1,
    recorded,
    recordedAt,
  };
}

/** The specifications of a zone's services, as last committed. */
export const committedServiceSpecs = ({ recorded }: Pick<ZoneState, 'recorded'>): ServicesSpec =>
  Object.fromEntries(
    Object.entries(recorded).map(([service, one]) => [service, committedVersionOf(one).spec]),
  );

/** The committed specification of one service, if the zone has that service. */
export const committedSpecOf = (
  { recorded }: Pick<ZoneState, 'recorded'>,
  service: string,
): ServiceSpec | undefined => recorded[service] && committedVersionOf(recorded[service]).spec;

/** Resolves a name to the service with that name, or else to the services of the application with that name. */
export function servicesNamed(
  { recorded }: Pick<ZoneState, 'recorded'>,
  name: string,
): readonly [string, ...string[]] {
  const [first, ...others] = Object.keys(recorded)
    .filter((service) => recorded[service]?.spec.from?.application === name)
    .toSorted();
  return first === undefined || Object.hasOwn(recorded, name) ? [name] : [first, ...others];
}

/** Returns the worker node that a manifest entry admits to the cluster, or an empty list for any other entry. */
function workerOf({ kind, step, plan, ref }: ManifestEntry): WorkerNode[] {
  if (kind !== 'node-admission' || ref === undefined) return [];
  const { instanceId, labels } = plan as PlanOf<'node-admission'>;
  if (!nodeAcceptsPods(labels)) return [];
  const availabilityZone = labels['topology.kubernetes.io/zone'] ?? '';
  return [
    {
      machine: step.split('/')[1] ?? '',
      instanceId,
      availabilityZone,
      groups: schedulingGroupsInLabels(labels),
      ...(isDedicatedNode(labels) && { isDedicated: true }),
    },
  ];
}

export const currentServicesRecord = (
  { zone, createdAt }: Pick<ZoneManifest, 'zone' | 'createdAt'>,
  record: ServicesRecord | undefined,
): ServicesRecord =>
  record?.zoneCreatedAt === createdAt
    ? record
    : emptyServicesRecord(zone, createdAt, new Date(0).toISOString());
