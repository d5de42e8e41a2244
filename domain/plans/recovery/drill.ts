/** Plans the temporary zone of a recovery drill: a copy of the backup's zone that is cut off from its traffic. */
import { ZonewrightError } from '../../errors.ts';
import { parse } from '../../input/parse.ts';
import { cidrsOverlap, formatCidr, nthSubnetOfCidr, parseCidr } from '../../network/cidr.ts';
import { whyNotIsolated } from '../../objects/isolation.ts';
import type { ServiceDeployment } from '../../services/spec/deployment.ts';
import type { ServiceSpec } from '../../services/spec/service.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';
import { MAX_ZONES, zoneCidr } from '../../zone/layout/addresses.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { zoneAddressesFromSpec } from '../../zone/layout/layout.ts';
import { zoneSpecSchema, type ZoneSpec } from '../../zone/spec/spec.ts';
import { zoneName } from '../../zone/spec/zone-names.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { zonewrightVersionOfImage, type Tags } from '../../zone/state/releases.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planRecovery, type RecoveryOutline, type RecoveryPlan } from './recover.ts';
import { refuseBackup, type RecoverySource } from '../../recovery/source.ts';
import type { RegistryMap } from '../../registry-map.ts';
import { withLiveSizes } from '../../zone/layout/pool-changes.ts';
import {
  imageWithoutServicesProblem,
  zoneMigrationCommandLine,
} from '../../zone/state/supported-machines.ts';
import { ZONEWRIGHT_VERSION } from '../../release.ts';

export type KnownZone = Pick<ZoneManifest, 'zone' | 'state' | 'spec' | 'facts' | 'imageId'>;

export interface DrillState {
  readonly source: RecoverySource;
  /** All zones of the environment, including destroyed ones. */
  readonly zones: readonly KnownZone[];
  /** The tags of the image that the backup's zone ran. Absent if that image no longer exists. */
  readonly image: Tags | undefined;
  /** The same for the image that the zone has now. */
  readonly currentImage?: Tags | undefined;
}

export interface DrillRequest {
  readonly bucket: string;
  /** The numbers that the temporary zone may have. Default: all. */
  readonly into?: readonly number[] | undefined;
  readonly mapRegistry?: RegistryMap | undefined;
}

export interface ServiceWithoutAws {
  readonly service: string;
  /** The name and the namespace of its Deployment. */
  readonly name: string;
  readonly namespace: string;
}

export interface DrillOutline extends RecoveryOutline {
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
  /** Why each service that the drill does not start is left out. */
  readonly leftOut: Readonly<Record<string, string>>;
  /**
   * The services whose application loses its AWS role or key. Their restored Deployments run, but are not released,
   * because that would send their manifests, with the real keys, to the temporary zone.
   */
  readonly withoutAws?: readonly ServiceWithoutAws[];
}

/** @throws {ZonewrightError} `InvalidInput` if the backup cannot be rehearsed; `Conflict` if no zone number is free */
export function planDrill(
  state: DrillState,
  { bucket, into, mapRegistry }: DrillRequest,
  userDataOf: RenderUserData,
): RecoveryPlan<DrillOutline> {
  const { source, zones } = state;
  const { manifest, image } = withUsableImage(state);
  const { zone, imageId } = manifest;
  const refuse = (why: string): ZonewrightError =>
    refuseBackup(source.backup.backup, `${why}; take a new backup with "zonewright etcd backup ${zone}"`);
  if (manifest.facts?.bucket !== bucket) throw refuse(`it was not taken into the bucket "${bucket}"`);
  assertNoEarlierDrillZone(zone, zones);
  const spec = temporarySpec(manifest, temporaryZoneNumber(manifest, zones, into), zones);
  const { resources: _resources, genesis: _genesis, ...inherited } = manifest.facts;
  const facts = { ...inherited, imageId, drill: { of: zone } };
  const { services, ...others } = drillServices(source.services, manifest.spec);
  const plan = planRecovery({ ...source, services }, { spec, facts, image, mapRegistry }, userDataOf);
  return { ...plan, outline: { ...plan.outline, spec, facts, ...others } };
}

/**
 * The temporary zone boots the backup's image if this release has baked it. Otherwise it boots the zone's current image,
 * with that image's Kubernetes version and optional programs.
 */
function withUsableImage({ source: { manifest }, zones, image, currentImage }: DrillState): {
  readonly manifest: ZoneManifest;
  readonly image: Tags;
} {
  const isTagged = image !== undefined && zonewrightVersionOfImage(image) !== undefined;
  if (isTagged && !imageWithoutServicesProblem(manifest.imageId, image)) return { manifest, image };
  const { zone, spec, facts } = manifest;
  const known = zones.find((one) => one.zone === zone);
  const current = known ?? manifest;
  const tags = current.imageId === manifest.imageId ? image : currentImage;
  if (tags === undefined || imageWithoutServicesProblem(current.imageId, tags)) {
    const remedy =
      known?.state === 'active'
        ? `run "${zoneMigrationCommandLine(zone)}"`
        : 'recover the zone from a recipe with "zonewright zone create FILE --from-backup"';
    throw new ZonewrightError(
      'Conflict',
      `Cannot start a drill of zone "${zone}": it needs an image of zonewright ${ZONEWRIGHT_VERSION}, and neither the backup nor the zone has one; ${remedy}`,
    );
  }
  const kubernetes = { ...spec.kubernetes, version: current.spec.kubernetes.version };
  return {
    manifest: {
      ...manifest,
      imageId: current.imageId,
      spec: { ...spec, kubernetes, monitoring: current.spec.monitoring && spec.monitoring },
      ...(facts && current.facts && { facts: { ...facts, temporal: current.facts.temporal } }),
    },
    image: tags,
  };
}

/** Keeps temporary zones from piling up if one could not be destroyed. */
function assertNoEarlierDrillZone(zone: string, zones: readonly KnownZone[]): void {
  const earlier = zones.find(({ state, facts }) => state !== 'destroyed' && facts?.drill?.of === zone);
  if (earlier === undefined) return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot start a drill of zone "${zone}": ${earlier.zone}, the temporary zone of "${earlier.facts?.drill?.operation}", still exists; wait for that drill, or run "zonewright zone destroy ${earlier.zone}"`,
  );
}

/**
 * Picks a free number. New zones take the lowest, so drills count down from the top, each zone from another start so
 * that drills on the same schedule do not collide. Numbers of the zone's parity come first, because two accounts can
 * split an environment that way. The number of a destroyed zone comes last, because a recovery may need it.
 */
function temporaryZoneNumber(
  { zone, spec: { zone: own } }: ZoneManifest,
  zones: readonly KnownZone[],
  allowed: readonly number[] | undefined,
): number {
  const first = MAX_ZONES - 2 - own + 2 * (own % 2);
  const sameParity = Array.from(
    { length: MAX_ZONES / 2 },
    (_, at) => (first - 2 * at + MAX_ZONES) % MAX_ZONES,
  );
  const known = (number: number): KnownZone | undefined => zones.find(({ spec }) => spec.zone === number);
  const free = [...sameParity, ...sameParity.map((number) => number ^ 1)]
    .filter((number) => number !== own && (allowed?.includes(number) ?? true))
    .filter((number) => (known(number)?.state ?? 'destroyed') === 'destroyed');
  const chosen = free.find((number) => known(number) === undefined || known(number)?.facts?.drill) ?? free[0];
  if (chosen !== undefined) return chosen;
  const why = allowed?.length === 1 ? `${zoneName(allowed[0] ?? 0)} is not free` : 'no zone number is free';
  throw new ZonewrightError(
    'Conflict',
    `Cannot start a drill of zone "${zone}": ${why} for the temporary zone`,
  );
}

/** The backup's zone file without everything that takes traffic, acts unattended or reaches outside the zone. */
function temporarySpec(manifest: ZoneManifest, number: number, zones: readonly KnownZone[]): ZoneSpec {
  const { zone, spec, imageId } = manifest;
  const copy = {
    ...spec,
    zone: number,
    image: { id: imageId },
    network: {
      ...spec.network,
      ...(placeInExistingVpc(spec, zones) ?? { vpc: undefined, cidr: temporaryVpcCidr(spec, number, zones) }),
      egress: undefined,
      routes: undefined,
      securityGroups: undefined,
    },
    // The temporary zone has no watch that would scale a pool or replace an interrupted spot instance.
    workers: withLiveSizes(spec, manifest).workers.map(
      ({ min: _min, max: _max, scaleDownAfterSeconds: _after, securityGroups: _groups, spot, ...pool }) =>
        spot === false ? { ...pool, spot } : pool,
    ),
    border: { ...spec.border, loadBalancer: undefined },
    // Routers need this section to reach services over TLS. `facts.drill` stops the certificate orders.
    https: spec.https && { ...spec.https, domain: undefined, challenge: undefined },
    // The backup has these objects, and restoring them from there gives their controllers no IAM role.
    resources: undefined,
    alerts: undefined,
    api: undefined,
    awsRoles: undefined,
    backups: undefined,
    hosts: undefined,
    ingress: undefined,
    selfReplace: undefined,
    signIn: undefined,
  };
  return parse(zoneSpecSchema, JSON.parse(JSON.stringify(copy)), `the temporary copy of ${zone}`);
}

/** A drill uses an existing VPC only if the zone has a spare range there, which may be newer than the backup. */
function placeInExistingVpc(
  spec: ZoneSpec,
  zones: readonly KnownZone[],
): Pick<ZoneSpec['network'], 'cidr' | 'vpc'> | undefined {
  const live = zones.filter(({ state }) => state !== 'destroyed');
  const { cidr: own, vpc } = (live.find((known) => known.spec.zone === spec.zone)?.spec ?? spec).network;
  if (vpc?.spareCidr === undefined || vpc.id !== spec.network.vpc?.id) return undefined;
  const { spareCidr, ...withoutSpare } = vpc;
  const zoneIn = (range: string): KnownZone | undefined =>
    live.find((known) =>
      cidrsOverlap(parseCidr(zoneAddressesFromSpec(known.spec).vpcCidr), parseCidr(range)),
    );
  // After an upgrade, the new zone has the spare range, and the destroyed zone's range is free.
  const cidr = [spareCidr, own].find((range) => range !== undefined && zoneIn(range) === undefined);
  if (cidr !== undefined) return { cidr, vpc: withoutSpare };
  throw new ZonewrightError(
    'Conflict',
    `Cannot start a drill of zone "${zoneName(spec.zone)}": ${zoneIn(spareCidr)?.zone} uses its spare range ${spareCidr}; destroy that zone, or change "network.vpc.spareCidr"`,
  );
}

/** Returns a free range of the original's size, or `undefined` if the zone number's default range will do. */
function temporaryVpcCidr(spec: ZoneSpec, number: number, zones: readonly KnownZone[]): string | undefined {
  const taken = [spec, ...zones.filter(({ state }) => state !== 'destroyed').map((zone) => zone.spec)]
    .flatMap((other) => [zoneAddressesFromSpec(other).vpcCidr, ...(other.hosts ? [other.hosts.cidr] : [])])
    .concat(spec.kubernetes.podCidr, spec.kubernetes.serviceCidr)
    .map(parseCidr);
  const isFree = (cidr: string): boolean => !taken.some((other) => cidrsOverlap(other, parseCidr(cidr)));
  const usual = zoneCidr(spec.environment.index, number);
  const { prefix } = parseCidr(spec.network.cidr ?? usual);
  if (prefix === parseCidr(usual).prefix && isFree(usual)) return undefined;
  const candidates = ['10.0.0.0/8', '192.168.0.0/16'].map(parseCidr).flatMap((space) => {
    const bits = prefix - space.prefix;
    return Array.from({ length: 2 ** bits }, (_, at) =>
      formatCidr(nthSubnetOfCidr(space, bits, at)),
    ).toReversed();
  });
  const free = candidates.find(isFree);
  if (free !== undefined) return free;
  throw new ZonewrightError('Conflict', `Cannot find a free /${prefix} for the VPC of the temporary zone`);
}

/** The temporary zone has no OpenID provider and no hosts. Its ports are closed, so no service needs a sign-in. */
function drillServices(
  all: ServicesSpec,
  { hosts, workers }: ZoneSpec,
): { readonly services: ServicesSpec } & Pick<DrillOutline, 'leftOut' | 'withoutAws'> {
  const whyLeftOut = ({
    oauth2_clients: clients = [],
    scheduling_group: group,
    from,
  }: ServiceSpec): string | undefined => {
    if (from?.hasNoDeployment)
      return 'it has no Deployment to check; its objects are restored like all others';
    if (from?.usesAws && !isRestoredInIsolation(from))
      return "its pods could use the node's AWS credentials, or change DNS records or cloud resources";
    if (from && !from.application) return 'applying its manifests would undo the isolation of their objects';
    if (clients.length > 0) return 'it would register OAuth 2.0 clients with the real provider';
    const isOnlyOnHosts =
      hosts && group !== undefined && !workers.some(({ groups }) => groups.includes(group));
    return isOnlyOnHosts ? 'it runs only on hosts outside EC2' : undefined;
  };
  const services: ServicesSpec = {};
  const leftOut: Record<string, string> = {};
  const withoutAws: ServiceWithoutAws[] = [];
  for (const [service, spec] of Object.entries(all)) {
    const why = whyLeftOut(spec);
    const endpoints = spec.public_endpoints.map(({ enable_sso_proxy: _signIn, ...endpoint }) => endpoint);
    // Applying the Kubernetes manifests would undo the isolation, so the restored Deployment is only routed and waited for.
    const restored = spec.from && { from: { ...spec.from, isRestored: true as const } };
    if (why !== undefined) leftOut[service] = why;
    else if (spec.from?.usesAws)
      withoutAws.push({ service, name: spec.from.name, namespace: spec.from.namespace });
    else services[service] = { ...spec, public_endpoints: endpoints, ...restored };
  }
  return { services, leftOut, ...(withoutAws.length > 0 && { withoutAws }) };
}

const isRestoredInIsolation = ({ name, template }: ServiceDeployment): boolean =>
  whyNotIsolated({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec: { template } }) ===
  undefined;
