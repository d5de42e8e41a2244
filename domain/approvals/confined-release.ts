/**
 * Finds out how far a release reaches, for rules that name services or applications. The input is untrusted. It is
 * compared with the committed version, so a release keeps what an administrator has granted, and can add nothing to it.
 */
import type { ReleaseRequest } from '../applications/release.ts';
import { isEqualJson } from '../hash.ts';
import { ownProperty } from '../input/parse.ts';
import { SERVICES_NAMESPACE } from '../services/kubernetes/objects.ts';
import { applicationOf, objectKey, type ServiceDeployment } from '../services/spec/deployment.ts';
import { valueDifferences } from '../services/spec/difference.ts';
import type { ServiceSpec } from '../services/spec/service.ts';
import { committedVersionOf } from '../services/state/committed.ts';
import type { ZoneState } from '../services/state/zone-state.ts';
import { withoutImages, type ApplicationBounds } from './confined-objects.ts';
import type { ReleaseReach, ReleaseScope } from './scope.ts';
import type { ListedObject } from '../resources/service-objects.ts';
import { isChangeableKind } from './changeable-fields.ts';
import { podTemplateProblem } from './protected-changes.ts';

/** A bundle of Kubernetes manifests that a release names. Only the pki worker can open it. */
export interface BundleUse {
  readonly bundle: string;
  /** Set if the bundle replaces the committed bundle of an application. */
  readonly replaces?:
    (ApplicationBounds & { readonly bundle: string; readonly application?: string | undefined }) | undefined;
}

export interface InspectedRelease extends ReleaseScope {
  readonly bundles: readonly BundleUse[];
}

export interface WantedRelease {
  /** The specs that the operation may apply. `undefined` for a service that it locks without a spec. */
  readonly specs: readonly (readonly [service: string, spec: ServiceSpec | undefined])[];
  /** The applications that the operation locks. */
  readonly applications: readonly string[];
  /** True if it applies all objects of a bundle, even of an unchanged bundle. */
  readonly isApply: boolean;
}

const MAX_REASON_LENGTH = 400;

/** Keeps the first reason of each kind. */
export const widestReach = (all: readonly ReleaseReach[]): ReleaseReach => ({
  beyondImages: all.find((one) => one.beyondImages)?.beyondImages?.slice(0, MAX_REASON_LENGTH),
  beyondService: all.find((one) => one.beyondService)?.beyondService?.slice(0, MAX_REASON_LENGTH),
});

function committedSpec({ recorded }: ZoneState, service: string): ServiceSpec | undefined {
  const found = ownProperty(recorded, service);
  return found && committedVersionOf(found).spec;
}

const servicesOf = (zone: ZoneState, application: string | undefined): string[] =>
  Object.keys(zone.recorded).filter(
    (service) => application !== undefined && applicationOf(committedSpec(zone, service)) === application,
  );

const withApplications = (zone: ZoneState, services: readonly string[]): ReleaseScope['services'] =>
  [...new Set(services)].map((service) => ({
    service,
    application: applicationOf(committedSpec(zone, service)),
  }));

export function inspectRelease(
  zone: ZoneState,
  { specs, applications, isApply }: WantedRelease,
): InspectedRelease {
  const names = specs.map(([service]) => service);
  const bundles = new Map<string, BundleUse>();
  for (const [service, spec] of specs) {
    if (spec?.from === undefined || (!isApply && keepsBundle(zone, service, spec.from.bundle))) continue;
    const { application, bundle } = spec.from;
    names.push(...servicesOf(zone, application));
    bundles.set(`${application} ${bundle}`, bundleUse(zone, application, bundle));
  }
  const services = withApplications(zone, names);
  const own = new Set(services.flatMap(({ application }) => application ?? []));
  const locksOwn = isEqualJson([...own].toSorted(), applications.toSorted());
  const reach = widestReach([
    ...specs.map(([service, spec]) => reachOfSpec(zone, service, spec)),
    locksOwn ? {} : { beyondService: 'does not lock exactly the applications that it releases' },
  ]);
  return { services, bundles: [...bundles.values()], ...reach };
}

/** Inspects what a client asks a border to compare with the cluster. The comparison shows the live objects that it names. */
export function inspectComparison(zone: ZoneState, request: ReleaseRequest): InspectedRelease {
  const { application, bundle, deployments, removed, formerObjects, scope } = request;
  const names = deployments.map(({ service }) => service);
  const foreign = deployments.find(({ service, name, namespace }) => {
    const from = committedSpec(zone, service)?.from;
    return from?.application !== application || from.name !== name || from.namespace !== namespace;
  });
  const isKept =
    scope === 'deployments' && names.length > 0 && names.every((name) => keepsBundle(zone, name, bundle));
  const reach = widestReach([
    { beyondService: foreign && `adds Deployment "${foreign.name}" in namespace "${foreign.namespace}"` },
    isEqualJson([removed, formerObjects], [[], []]) ? {} : { beyondService: 'removes or converts a service' },
  ]);
  return {
    services: withApplications(zone, isKept ? names : [...names, ...servicesOf(zone, application)]),
    bundles: isKept || bundle === undefined ? [] : [bundleUse(zone, application, bundle)],
    ...reach,
  };
}

const keepsBundle = (zone: ZoneState, service: string, bundle: string | undefined): boolean =>
  [committedSpec(zone, service), ownProperty(zone.recorded, service)?.spec].every(
    (spec) => spec?.from?.bundle === bundle,
  );

const isSharedNamespace = (
  { recorded }: ZoneState,
  application: string | undefined,
  namespace: string,
): boolean =>
  namespace === SERVICES_NAMESPACE ||
  Object.values(recorded).some(
    ({ spec: { from } }) => from?.namespace === namespace && from.application !== application,
  );

function bundleUse(zone: ZoneState, application: string | undefined, bundle: string): BundleUse {
  const services = servicesOf(zone, application);
  const deployments = services.flatMap((service) => committedSpec(zone, service)?.from ?? []);
  const latest = deployments.find(({ isSuperseded }) => !isSuperseded) ?? deployments[0];
  if (latest === undefined || latest.bundle === bundle) return { bundle };
  const namespaces = [...new Set(deployments.map(({ namespace }) => namespace))];
  const sharedNamespaces = namespaces.filter((namespace) => isSharedNamespace(zone, application, namespace));
  const rules = { images: zone.images, hostVolumes: zone.hostVolumes };
  return { bundle, replaces: { bundle: latest.bundle, application, namespaces, sharedNamespaces, rules } };
}

function reachOfSpec(zone: ZoneState, service: string, wanted: ServiceSpec | undefined): ReleaseReach {
  const committed = committedSpec(zone, service);
  if (wanted === undefined) return { beyondService: `removes service "${service}"` };
  if (committed === undefined) return { beyondService: `creates service "${service}"` };
  const changeIn = (part: (spec: ServiceSpec) => object): string | undefined => {
    const before = part(committed);
    const after = part(wanted);
    if (isEqualJson(before, after)) return undefined;
    return `changes ${valueDifferences(before, after)[0]?.path ?? 'the order of a list'} of "${service}"`;
  };
  return {
    beyondImages: changeIn(withoutVersions),
    beyondService:
      changeIn(protectedSettings) ??
      (committed.from && wanted.from && deploymentProblem(zone, committed.from, wanted.from)),
  };
}

const omit = (value: object, keys: readonly string[]): object =>
  Object.fromEntries(Object.entries(value).filter(([key]) => !keys.includes(key)));

/** False for a service that runs or ran as StatefulSets, whose bundle cannot be compared and so must stay. */
const hasComparableBundle = ({ application, isTemplateOnly }: ServiceDeployment): boolean =>
  application !== undefined && !isTemplateOnly;

/** Leaves out the images, the versions of secrets, and the bundle, whose objects are compared separately. */
function withoutVersions({ secrets, from, ...spec }: ServiceSpec): { readonly from?: object | undefined } {
  const bundleKeys = ['bundle', 'isSuperseded', 'isInServicesFile', 'overridesReplicas', 'members'];
  return withoutImages({
    ...spec,
    secrets: secrets?.map((one) => omit(one, ['version'])),
    from:
      from && hasComparableBundle(from)
        ? { ...omit(from, bundleKeys), objects: from.objects.map((one) => omit(one, ['digest'])) }
        : from,
  });
}

/** The keys that affect only the service itself. Any other key, including a future key, is protected. */
const OWN_KEYS = ['num_instances', 'one_per_node', 'min_available', 'health', 'drain_seconds'];
const OWN_CONTAINER_KEYS = ['image', 'args', 'environment', 'resources'];

function protectedSettings(spec: ServiceSpec): object {
  const { from = {}, ...settings } = withoutVersions(spec);
  return {
    ...omit(settings, OWN_KEYS),
    containers: spec.containers.map((one) => omit(one, OWN_CONTAINER_KEYS)),
    // The border sends a metric gate's secret to the gate's URL.
    strategy: { gate: spec.strategy?.gate },
    from: omit(from, spec.from && hasComparableBundle(spec.from) ? ['template', 'replicas', 'objects'] : []),
  };
}

/** A service also lists the service account and the volume claims that only its pods use. */
const isListable = (one: ListedObject): boolean =>
  isChangeableKind(one) || one.keep === true || (one.apiVersion === 'v1' && one.kind === 'ServiceAccount');

/** The client writes this summary of the bundle. Its `objects` are deleted when an administrator removes the service. */
function deploymentProblem(
  zone: ZoneState,
  committed: ServiceDeployment,
  wanted: ServiceDeployment,
): string | undefined {
  // This mark decides with which bundle the next release is compared.
  if (wanted.isSuperseded && !committed.isSuperseded)
    return `marks the manifests of "${wanted.name}" as superseded`;
  const problem = podTemplateProblem(committed.template, wanted.template);
  if (problem !== undefined) return `writes Deployment "${wanted.name}" ${problem}`;
  const isShared = isSharedNamespace(zone, committed.application, committed.namespace);
  const known = new Set(committed.objects.map((one) => `${objectKey(one)} ${one.keep}`));
  const foreign = wanted.objects
    .filter((one) => !known.has(`${objectKey(one)} ${one.keep}`))
    .find((one) => isShared || !isListable(one) || one.namespace !== committed.namespace);
  return foreign && `claims ${foreign.kind} "${foreign.name}" in namespace "${foreign.namespace}"`;
}
