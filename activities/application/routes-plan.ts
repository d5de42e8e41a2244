/** Predicts what a release does to the routes of Ingresses, also of those that kubectl or a controller has created. */
import pMap from 'p-map';
import type { z } from 'zod';
import {
  INGRESS_SOURCES,
  namespacedName,
  type IngressObjects,
  type Pod,
  type Service,
} from '../../domain/ingress/objects.ts';
import type {
  LivePlan,
  ReleaseRequest,
  DeploymentChange,
  PlannedRoute,
} from '../../domain/applications/release.ts';
import {
  type IngressEntry,
  type IngressTable,
  isServed,
  type IngressRoute,
  type IngressBackend,
} from '../../domain/discovery/ingress-table.ts';
import { type BundledObject, isJob } from '../../domain/applications/bundle.ts';
import { ApplicationCluster, bundledRef, type ApplicationRecord, CONCURRENT_REQUESTS } from './cluster.ts';
import { type IngressState, readIngressObjects, readIngressState } from '../ingress/state.ts';
import { buildIngressTable, routeText, routeKey, routesByKey } from '../../domain/ingress/routes.ts';
import type { IngressSettings } from '../../domain/machines/ingress.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { indicesInScope } from './scope.ts';
import { notesOnHosts } from '../ingress/host-notes.ts';
import { whyBackendIsDown } from '../ingress/probe.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { targetPortOf } from '../../domain/ingress/backends.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { ingressBackendName } from '../../domain/discovery/haproxy-servers.ts';
import {
  SYNTHETIC_REQUESTS_ANNOTATION,
  type GuardedRoute,
} from '../../domain/services/health/route-guard.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { valueAt } from '../../domain/unknown-values.ts';

export interface RoutesOutcome extends Pick<LivePlan, 'routes' | 'notes'> {
  /** The working routes that the manifests would break. */
  readonly broken: readonly { readonly entry: IngressEntry; readonly reason: string }[];
}

/** A workload's pod template as a pod in its namespace. */
export const podOfWorkload = (workload: unknown, namespace: string): Pod | undefined =>
  INGRESS_SOURCES.pods.schema.safeParse({
    metadata: { namespace, name: '', labels: valueAt(workload, 'spec.template.metadata.labels') },
    spec: valueAt(workload, 'spec.template.spec'),
  }).data;

interface Workload extends BundledObject {
  readonly pod: Pod;
  /** Set if the release has it as a service. */
  readonly service: string | undefined;
}

export class RoutesPlan {
  /** The table after the release. */
  readonly table: IngressTable;
  readonly #cluster: ApplicationCluster;
  readonly #request: ReleaseRequest;
  readonly #state: IngressState;
  readonly #services: ReadonlyMap<string, Service>;
  readonly #workloads: readonly Workload[];
  /** Each object of the bundle, as its kind and namespaced name. */
  readonly #own: ReadonlySet<string>;
  /** The Ingresses that turn synthetic requests off. */
  readonly #withoutRequests: ReadonlySet<string>;
  /** The routes before the release, by `routeKey`. */
  readonly #stored: ReadonlyMap<string, IngressRoute>;
  /** By backend. */
  readonly #probes = new Map<string | undefined, Promise<string | undefined>>();

  private constructor(
    cluster: ApplicationCluster,
    request: ReleaseRequest,
    bundle: readonly BundledObject[],
    state: IngressState,
    objects: IngressObjects,
  ) {
    this.table = buildIngressTable({
      ...state,
      settings: cluster.access.ingress as IngressSettings,
      objects,
      current: state.table,
    });
    this.#cluster = cluster;
    this.#request = request;
    this.#state = state;
    this.#stored = routesByKey(state.table);
    this.#withoutRequests = new Set(
      objects.ingresses
        .filter(({ metadata }) =>
          /^(false|off|no)$/i.test(metadata.annotations[SYNTHETIC_REQUESTS_ANNOTATION] ?? ''),
        )
        .map(({ metadata }) => namespacedName(metadata)),
    );
    this.#services = new Map(objects.services.map((one) => [namespacedName(one.metadata), one]));
    this.#own = new Set(bundle.map(bundledRef).map((one) => `${one.kind} ${namespacedName(one)}`));
    const released = new Map(request.deployments.map((one) => [namespacedName(one), one.service]));
    this.#workloads = bundle.flatMap((one) => {
      const pod = isJob(one.content) ? undefined : podOfWorkload(one.content, one.namespace);
      return pod
        ? {
            ...one,
            pod,
            service: one.role === 'deployment' ? released.get(namespacedName(bundledRef(one))) : undefined,
          }
        : [];
    });
  }

  /** Returns `undefined` if the zone serves no Ingress in the application's namespaces. */
  static async read(
    cluster: ApplicationCluster,
    request: ReleaseRequest,
    bundle: readonly BundledObject[],
    record: ApplicationRecord,
  ): Promise<RoutesPlan | undefined> {
    if (!cluster.access.ingress || request.scope === 'routing' || request.bundle === undefined)
      return undefined;
    const namespaces = [...new Set(bundle.map(({ namespace }) => namespace))];
    const existing = await Promise.all(
      namespaces.map((namespace) => cluster.api.list({ ...INGRESS_SOURCES.ingresses, namespace })),
    );
    if (existing.flat().length === 0 && !bundle.some(({ content }) => content.kind === 'Ingress'))
      return undefined;
    const [live, state] = await Promise.all([
      readIngressObjects(cluster.api, namespaces),
      withDiscoveryEtcd(cluster.access.discovery, readIngressState),
    ]);
    const change = {
      applied: indicesInScope(request, bundle).flatMap((at) => bundle[at] ?? []),
      replaced: request.isComplete ? record.objects : [],
    };
    const { ingresses, ingressclasses, services } = INGRESS_SOURCES;
    return new RoutesPlan(cluster, request, bundle, state, {
      ...live,
      ingresses: afterRelease(live.ingresses, ingresses, change),
      ingressclasses: afterRelease(live.ingressclasses, ingressclasses, change),
      services: afterRelease(live.services, services, change),
    });
  }

  /** How Ingresses publish a service, or `undefined` if none leads to it. */
  async publicationOf(service: string): Promise<DeploymentChange['ingress']> {
    const leading = [...this.table.ingresses.values()].flatMap(({ routes }) =>
      routes.flatMap((route) =>
        this.#behind(route).flatMap((one) => (one.service === service ? { route, port: one.port } : [])),
      ),
    );
    if (leading.length === 0) return undefined;
    const routes = [...new Set(leading.map(({ route }) => routeText(route)))];
    for (const { route, port } of leading) {
      const before = this.#stored.get(routeKey(route));
      if (before && (await this.#works(before))) return { routes, port };
    }
    return { routes };
  }

  /**
   * The planned routes that work now and stay.
   *
   * @param changed the objects whose `spec` the release changes
   */
  guardedRoutes(planned: readonly PlannedRoute[], changed: readonly BundledObject[]): GuardedRoute[] {
    const wanted = routesByKey(this.table);
    const services = new Set(changed.map(bundledRef).map((one) => `${one.kind} ${namespacedName(one)}`));
    return planned.flatMap(({ ingress, key, mustWork }) => {
      const before = this.#stored.get(key);
      const after = wanted.get(key);
      if (!mustWork || before?.backend === undefined || after?.backend === undefined) return [];
      const { namespace = '', service: name = '' } = this.table.backends.get(after.backend) ?? {};
      const released = this.#behind(after).find(({ service }) => service)?.service;
      const isRerouted =
        before.backend !== after.backend || services.has(`Service ${namespacedName({ namespace, name })}`);
      return {
        name: routeText(after),
        to: { key },
        backends: [...new Set([before.backend, after.backend])].map(ingressBackendName),
        ...(released && { service: released }),
        ...(isRerouted && { isRerouted }),
        ...(this.#withoutRequests.has(ingress) && { getsNoSyntheticRequests: true }),
      };
    });
  }

  /** True if a route leads to the Service before the release. */
  usesService({ name, namespace }: ObjectRef): boolean {
    return [...this.#state.table.backends.values()].some(
      (one) => one.service === name && one.namespace === namespace,
    );
  }

  /** True if the Ingress has a route that another will serve after the release. */
  passesRouteOn({ name, namespace = '' }: ObjectRef): boolean {
    const wanted = routesByKey(this.table);
    const { routes = [] } = this.#state.table.ingresses.get(namespacedName({ name, namespace })) ?? {};
    return routes.some((route) => wanted.has(routeKey(route)));
  }

  /** True if a route leads straight to the pods of this workload. */
  leadsTo(workload: BundledObject['content']): boolean {
    return [...routesByKey(this.table).values()].some((route) =>
      this.#behind(route).some(({ content }) => content === workload),
    );
  }

  async outcome(deployments: readonly DeploymentChange[]): Promise<RoutesOutcome> {
    const entries = [...this.table.ingresses.values()].filter(
      (one) => this.#owns('Ingress', one) || one.routes.some((route) => this.#isOwnBackend(route)),
    );
    const judged = (
      await pMap(entries, (entry) => this.#judge(entry, deployments), CONCURRENT_REQUESTS)
    ).flat();
    const routes = judged.flatMap(({ planned }) => planned ?? []);
    const problems = entries.flatMap((one) =>
      one.problems.map((problem) => `Ingress ${namespacedName(one)}: ${problem}`),
    );
    return {
      ...(routes.length > 0 && { routes }),
      broken: judged.flatMap(({ broken }) => broken ?? []),
      notes: [
        ...problems,
        ...judged.flatMap(({ note }) => note ?? []),
        ...(await notesOnHosts(this.#cluster.access, entries)),
      ],
    };
  }

  async #judge(
    entry: IngressEntry,
    deployments: readonly DeploymentChange[],
  ): Promise<{ planned?: PlannedRoute; note?: string; broken?: RoutesOutcome['broken'][number] }[]> {
    const ingress = namespacedName(entry);
    const working = new Set<string>();
    for (const route of this.#state.table.ingresses.get(ingress)?.routes ?? [])
      if (await this.#works(route)) working.add(routeKey(route));
    // A new route takes the place of a working route that goes.
    const replacesWorking = [...working].some((key) => !entry.routes.some((one) => routeKey(one) === key));
    const mayRefuse =
      this.#owns('Ingress', entry) && this.#request.scope === 'application' && !this.#request.isRollback;
    if (mayRefuse && working.size > 0 && !isServed(entry) && entry.problems.length > 0)
      return [
        {
          broken: {
            entry,
            reason: `it is served now, and would get this problem: ${entry.problems.join('; ')}`,
          },
        },
      ];
    return pMap(entry.routes, async (route) => {
      const key = routeKey(route);
      const before = this.#stored.get(key);
      const mustWork = before ? await this.#works(before) : replacesWorking;
      const problem = await this.#problemOf(route);
      if (problem !== undefined) {
        if (mustWork && mayRefuse)
          return { broken: { entry, reason: `${routeText(route)} would stop working: ${problem}` } };
        const note = route.backend && `Ingress ${ingress}: ${routeText(route)} answers 503: ${problem}`;
        return note ? { note, planned: { ingress, key, mustWork: false } } : {};
      }
      const counts = this.#behind(route).map(
        (one) =>
          deployments.find(({ service }) => service === one.service)?.count ??
          valueAt(one.content, 'spec.replicas'),
      );
      const isScaledToZero = counts.length > 0 && counts.every((count) => count === 0);
      const isAffected = this.#isOwnBackend(route) || before?.backend !== route.backend;
      const off = this.#withoutRequests.has(ingress) && { getsNoSyntheticRequests: true };
      return isAffected && !isScaledToZero ? { planned: { ingress, key, mustWork, ...off } } : {};
    });
  }

  async #works(stored: IngressRoute): Promise<boolean> {
    if (!this.#probes.has(stored.backend))
      this.#probes.set(stored.backend, whyBackendIsDown(this.#state, stored));
    return (await this.#probes.get(stored.backend)) === undefined;
  }

  /** Finds what can be seen before any pod has started. */
  async #problemOf(route: IngressRoute): Promise<string | undefined> {
    const backend = this.table.backends.get(route.backend ?? '');
    if (backend === undefined || backend.problem) return backend?.problem ?? 'the Ingress is not served';
    const selector = Object.entries(this.#serviceOf(backend)?.spec.selector ?? {});
    if (selector.length === 0 || !this.#isOwnBackend(route) || this.#behind(route).length > 0)
      return undefined;
    const released = this.#request.deployments.map(({ service }) => service);
    const labels = [
      ...selector.map((one) => one.join('=')),
      ...(released.length > 0 ? [`${SERVICE_LABEL} notin (${released.join()})`] : []),
    ].join();
    // An operator may start the pods. An invalid selector is refused with its Service.
    const others = await this.#cluster
      .list({ apiVersion: 'v1', kind: 'Pod', namespace: backend.namespace }, labels)
      .catch(() => undefined);
    return others?.length === 0
      ? `Service "${backend.service}" selects no pod with the target port of ${backend.port}`
      : undefined;
  }

  #serviceOf({ namespace, service }: IngressBackend): Service | undefined {
    return this.#services.get(`${namespace}/${service}`);
  }

  /** The workloads of the bundle that a route leads to. */
  #behind(route: IngressRoute): (Workload & { readonly port: number })[] {
    const backend = this.table.backends.get(route.backend ?? '');
    const service = backend && !backend.problem ? this.#serviceOf(backend) : undefined;
    const servicePort = service?.spec.ports.find(
      ({ port, protocol }) => port === backend?.port && protocol === 'TCP',
    );
    if (!service || !servicePort) return [];
    return this.#workloads.flatMap((one) => {
      const port =
        one.namespace === service.metadata.namespace
          ? targetPortOf(service, servicePort, one.pod)
          : undefined;
      return port === undefined ? [] : { ...one, port };
    });
  }

  #owns(kind: string, one: { readonly namespace: string; readonly name: string }): boolean {
    return this.#own.has(`${kind} ${namespacedName(one)}`);
  }

  #isOwnBackend(route: IngressRoute): boolean {
    const { namespace = '', service: name = '' } = this.table.backends.get(route.backend ?? '') ?? {};
    return this.#owns('Service', { namespace, name }) || this.#behind(route).length > 0;
  }
}

/** The API server reads a null as a missing field. */
export const withoutNulls = (object: object): unknown =>
  JSON.parse(stringifyExactJson(object), (_key, value: unknown) => value ?? undefined);

/** The objects of one kind after the release. The API server's dry run reports an object that cannot be read here. */
function afterRelease<T extends Pick<Service, 'metadata'>>(
  live: readonly T[],
  {
    apiVersion,
    kind,
    schema,
  }: { readonly apiVersion: string; readonly kind: string; readonly schema: z.ZodType<T> },
  {
    applied,
    replaced,
  }: { readonly applied: readonly BundledObject[]; readonly replaced: readonly ListedObject[] },
): T[] {
  const before = new Map(live.map((one) => [namespacedName(one.metadata), one]));
  const after = new Map(before);
  for (const one of replaced) if (one.kind === kind) after.delete(namespacedName(one));
  for (const { content, namespace } of applied.filter(
    (one) => one.content.kind === kind && one.content.apiVersion === apiVersion,
  )) {
    const name = namespacedName({ ...content.metadata, namespace });
    const metadata = {
      ...content.metadata,
      namespace,
      creationTimestamp: valueAt(before.get(name), 'metadata.creationTimestamp'),
    };
    const { data } = schema.safeParse(withoutNulls({ ...content, metadata }));
    if (data) after.set(name, data);
  }
  return [...after.values()];
}
