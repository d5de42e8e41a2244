/**
 * Release 0.4.0 ran each Deployment of a user's manifests as StatefulSets, and so did later releases in zones with its image.
 * Such a service has no application, and its bundle has no Deployment. It runs untouched until an operation changes it. That
 * operation releases it as a Deployment, which is built around the recorded pod template.
 */
import { isJob, type BundledObject } from '../../applications/bundle.ts';
import { serviceSelector, type Deployment } from '../../applications/deployment.ts';
import { mapAt } from '../../applications/references.ts';
import type { DeploymentName } from '../../applications/release.ts';
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { sha256Hex } from '../../hash.ts';
import { parseExactJson } from '../../input/exact-json.ts';
import type { ListedObject } from '../../resources/service-objects.ts';
import { namespaceMarkerRef } from '../../services/kubernetes/namespace-marker.ts';
import { SERVICES_NAMESPACE } from '../../services/kubernetes/objects.ts';
import { applicationOf, objectKey, type PodTemplate } from '../../services/spec/deployment.ts';
import type { ServiceSpec } from '../../services/spec/service.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';
import { committedVersionOf } from '../../services/state/committed.ts';
import type { RecordedService } from '../../services/state/record.ts';
import type { KubernetesObject } from '../../zone/kubernetes/initial-resources.ts';

type Recorded = Readonly<Record<string, RecordedService>>;

export const isStatefulSetService = (spec: ServiceSpec | undefined): boolean =>
  spec?.from !== undefined && spec.from.application === undefined;

/** Gives each such service the application that it has joined since, or else an application of its own. */
export function asDeployments(services: ServicesSpec, recorded: Recorded): ServicesSpec {
  const known = [...Object.values(services), ...Object.values(recorded).map(({ spec }) => spec)];
  const entries = Object.entries(services).map(([service, spec]): [string, ServiceSpec] => {
    if (spec.from === undefined || !isStatefulSetService(spec)) return [service, spec];
    const application = applicationOf(recorded[service]?.spec) ?? unusedApplicationName(service, known);
    const replicas = spec.num_instances === 'all' ? undefined : spec.num_instances;
    return [service, { ...spec, from: { ...spec.from, application, replicas, isTemplateOnly: true } }];
  });
  return Object.fromEntries(entries);
}

const unusedApplicationName = (service: string, known: readonly ServiceSpec[]): string =>
  known.some((spec) => applicationOf(spec) === service)
    ? `${service.slice(0, 33)}-${sha256Hex(service).slice(0, 6)}`
    : service;

/** Puts each application after those that it calls, because its pods may not get ready without them. */
export function inStartOrder(applications: readonly string[], services: ServicesSpec): string[] {
  const waiting = new Set(applications);
  const members = Map.groupBy(Object.values(services), applicationOf);
  const take = (application: string | undefined): string[] => {
    if (application === undefined || !waiting.delete(application)) return [];
    const called = (members.get(application) ?? []).flatMap(({ from }) => from?.after ?? []);
    return [...called.flatMap((service) => take(applicationOf(services[service]))), application];
  };
  return applications.flatMap(take);
}

/** What was applied for a service that still has StatefulSets. Empty for any other service. */
export function objectsOfStatefulSetService(recorded: RecordedService | undefined): ListedObject[] {
  const specs = recorded ? [...new Set([recorded.spec, committedVersionOf(recorded).spec])] : [];
  return specs
    .filter(isStatefulSetService)
    .flatMap(({ from }) => (from ? [...borderRoleObjects(from.namespace), ...from.objects] : []));
}

const BORDER_ROLE = 'zonewright:border';
export const isBorderRole = ({ name }: ListedObject): boolean => name === BORDER_ROLE;

/** The objects that let the border manage StatefulSets in a namespace. */
const borderRoleObjects = (namespace: string): ListedObject[] =>
  (namespace === SERVICES_NAMESPACE ? [] : ['Role', 'RoleBinding']).map((kind) => ({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind,
    name: BORDER_ROLE,
    namespace,
    digest: '',
  }));

/** The cluster-scoped kinds that a release may delete. Services list such an object under their own namespaces. */
const CLUSTER_SCOPED =
  /^Cluster|Class$|WebhookConfiguration$|AdmissionPolicy(Binding)?$|^(APIService|CSIDriver)$/;

/** Identifies an object among those of several services. */
export const sharingKey = (object: ListedObject): string =>
  objectKey(CLUSTER_SCOPED.test(object.kind) ? { ...object, namespace: '' } : object);

/**
 * Services can share objects, and no application lists the objects of these services. Returns the `sharingKey` of each
 * object that `users` need, and that services in `namespaces` could share.
 */
export function keysOfSharedObjects(
  users: readonly RecordedService[],
  namespaces: ReadonlySet<string | undefined>,
): string[] {
  const shared = users
    .flatMap(objectsOfStatefulSetService)
    .filter(({ kind, namespace }) => namespaces.has(namespace) || CLUSTER_SCOPED.test(kind));
  return [...new Set(shared.map(sharingKey))];
}

export interface ObjectsOfRemovedService {
  /** A name that no application has. The border deletes the objects under this name. */
  readonly application: string;
  /** The border spares those that a workload or an application needs. */
  readonly deletions: readonly ListedObject[];
  /** They may hold data. */
  readonly kept: readonly ListedObject[];
}

/**
 * Returns `undefined` for any other kind of service.
 *
 * @param removed the services that are gone by then
 */
export function objectsOfRemovedService(
  service: string,
  recorded: Recorded,
  removed: readonly string[],
): ObjectsOfRemovedService | undefined {
  if (!isStatefulSetService(recorded[service]?.spec)) return undefined;
  const staying = Object.entries(recorded).flatMap(([name, one]) =>
    name === service || removed.includes(name) ? [] : one,
  );
  const objects = objectsOfStatefulSetService(recorded[service]);
  const used = new Set(keysOfSharedObjects(staying, new Set(objects.map(({ namespace }) => namespace))));
  const listed = new Map(objects.map((one) => [sharingKey(one), one]));
  const own = [...listed].flatMap(([key, one]) => (used.has(key) ? [] : one));
  const marker = { apiVersion: 'v1', kind: 'Service', ...namespaceMarkerRef(service), digest: '' };
  return {
    application: unusedApplicationName(
      service,
      staying.map(({ spec }) => spec),
    ),
    deletions: [...own.filter(({ keep }) => !keep), marker],
    kept: own.filter(({ keep }) => keep),
  };
}

/** @throws {InvalidInput} if containers would replace such a service, whose autoscaler and other objects would stay behind */
export function refuseContainersInItsPlace(
  zone: string,
  service: string,
  current: ServiceSpec | undefined,
): void {
  if (!isStatefulSetService(current)) return;
  const expected = `Kubernetes manifests, because the service runs them as StatefulSets. To replace them with containers, first run "zonewright service restart ${zone} ${service}", which makes it a Deployment`;
  throw new InvalidInput(`service "${service}"`, [{ path: 'from', value: undefined, expected }]);
}

/** @throws {ZonewrightError} `Conflict` if such a service has a Job, which its conversion would not run in the new zone */
export function refuseUpgradeWithJobs(zone: string, services: ServicesSpec): void {
  for (const [service, spec] of Object.entries(services)) {
    const job = isStatefulSetService(spec) ? spec.from?.objects.find(isJob) : undefined;
    if (job === undefined) continue;
    throw new ZonewrightError(
      'Conflict',
      `Cannot upgrade zone "${zone}": service "${service}" runs as StatefulSets, and its Job "${job.name}" would not run in the new zone. First run "zonewright service apply FILE --zone ${zone}" with its manifests`,
    );
  }
}

/** Leaves out the bundle's Jobs, which have run already. Its Helm hooks were applied like any other object. */
export function objectsOfUnpackedBundle(text: string, namespace: string): BundledObject[] {
  const { objects } = parseExactJson(text) as { objects: KubernetesObject[] };
  return objects
    .filter((content) => !isJob(content))
    .map((content) => ({
      content: withoutHook(content),
      namespace: content.metadata.namespace ?? namespace,
      digest: '',
      role:
        mapAt(content, 'metadata.labels')['app.kubernetes.io/managed-by'] === 'zonewright'
          ? 'copy'
          : undefined,
    }));
}

function withoutHook(object: KubernetesObject): KubernetesObject {
  const { 'helm.sh/hook': hook, ...annotations } = mapAt(object, 'metadata.annotations');
  return hook === undefined ? object : { ...object, metadata: { ...object.metadata, annotations } };
}

/** The rest of a live Deployment stays as it is. The selector in the user's manifests was not stored. */
export function deploymentAround(
  template: PodTemplate,
  { service, name }: DeploymentName,
  live: Deployment | undefined,
): Deployment {
  const spec = live?.spec ?? { selector: serviceSelector(service) };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, labels: mapAt(live, 'metadata.labels') },
    spec: { ...spec, paused: undefined, template },
  };
}

/** True if a live object was last applied for such a service. */
export const wasAppliedForStatefulSets = (live: KubernetesObject): boolean =>
  'zonewright.dev/applied' in mapAt(live, 'metadata.annotations');

/** An unfinished roll has left the service's autoscaler with a target that does not exist. */
export const isPausedTarget = (name: string): boolean => name.endsWith('-paused-for-a-roll');
