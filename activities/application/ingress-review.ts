/** Finds all that keeps the Ingresses of an application from being served. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import type { UnservedIngress } from '../../domain/applications/unserved.ts';
import {
  ingressCertificates,
  wildcardOf,
  type IngressEntry,
  type IngressTable,
} from '../../domain/discovery/ingress-table.ts';
import { hostsOf, hostText } from '../../domain/ingress/hosts.ts';
import { INGRESS_SOURCES, namespacedName, type Ingress } from '../../domain/ingress/objects.ts';
import { buildIngressTable, classOf, readIngress, tlsOf } from '../../domain/ingress/routes.ts';
import {
  isRefusal,
  unservedPartOf,
  withoutRefusalPrefix,
  type HostObstacle,
} from '../../domain/ingress/unserved.ts';
import { DNS_NAME } from '../../domain/kubernetes-names.ts';
import { INGRESS_CLASS } from '../../domain/machines/ingress.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { printable } from '../../domain/text/printable.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { readIngressObjects, readIngressState, type IngressState } from '../ingress/state.ts';
import { bundledRef, type ApplicationCluster } from './cluster.ts';
import { lackingClass, listerOf, UNCHECKED } from './notes.ts';
import { withoutNulls } from './routes-plan.ts';

export interface IngressFindings {
  readonly notes: readonly string[];
  readonly unserved: readonly UnservedIngress[];
}

export class IngressReview {
  readonly #cluster: ApplicationCluster;
  readonly #bundle: readonly BundledObject[];
  readonly #table: IngressTable | undefined;
  readonly #list: ReturnType<typeof listerOf>;
  #state: Promise<IngressState> | undefined;

  /** @param table the routes after the release. Absent if the zone serves no Ingresses. */
  constructor(
    cluster: ApplicationCluster,
    bundle: readonly BundledObject[],
    table: IngressTable | undefined,
  ) {
    this.#cluster = cluster;
    this.#bundle = bundle;
    this.#table = table;
    this.#list = listerOf(cluster, bundle);
  }

  /** @param applied the objects that the release writes. The bundle's other Ingresses stay as the cluster has them. */
  async findings(applied: readonly BundledObject[]): Promise<IngressFindings> {
    const ingresses: Ingress[] = [];
    const { apiVersion, kind, schema } = INGRESS_SOURCES.ingresses;
    for (const one of this.#bundle) {
      const { content, namespace } = one;
      if (content.kind !== kind || content.apiVersion !== apiVersion) continue;
      const object = applied.includes(one)
        ? withoutNulls({ ...content, metadata: { ...content.metadata, namespace } })
        : await this.#cluster.read(bundledRef(one));
      const { data } = schema.safeParse(object);
      if (data) ingresses.push(data);
    }
    const found: IngressFindings[] = [];
    for (const one of ingresses) {
      const entry = this.#table?.ingresses.get(namespacedName(one.metadata));
      found.push(await (entry ? this.#ofRouted(one, entry, ingresses) : this.#ofOtherClass(one)));
    }
    return {
      notes: found.flatMap(({ notes }) => notes.map(printable)),
      unserved: found.flatMap(({ unserved }) => unserved),
    };
  }

  #readState(): Promise<IngressState> {
    return (this.#state ??= withDiscoveryEtcd(this.#cluster.access.discovery, readIngressState));
  }

  /** The plan of the routes has a note for each problem of the entry. */
  async #ofRouted(ingress: Ingress, entry: IngressEntry, all: readonly Ingress[]): Promise<IngressFindings> {
    const table = this.#table as IngressTable;
    const obstacles: HostObstacle[] = [];
    for (const host of entry.hosts) {
      const policies = entry.routes.flatMap((one) =>
        one.host === host ? (table.backends.get(one.backend ?? '')?.policy ?? []) : [],
      );
      const refusesHttp = policies.some((one) => one.redirectsToHttps && !one.fallsBackToHttp);
      if (refusesHttp && !(await this.#getsCertificate(host, entry.namespace, all)))
        obstacles.push({
          host,
          reason: `${hostText(host)} requires HTTPS, and answers 403 until it has a certificate`,
        });
    }
    const label = `Ingress ${namespacedName(entry)}`;
    const secret = await this.#certificateProblem(ingress);
    const unserved = unservedPartOf(ingress, entry, table, obstacles);
    return {
      notes: [
        ...obstacles.map(({ reason }) => `${label}: ${reason}`),
        ...(secret ? [`${label} ${secret}`] : []),
      ],
      unserved: unserved ? [unserved] : [],
    };
  }

  async #ofOtherClass(ingress: Ingress): Promise<IngressFindings> {
    const name = namespacedName(ingress.metadata);
    const wanted = classOf(ingress);
    const lack =
      wanted === INGRESS_CLASS
        ? 'the zone serves no Ingresses'
        : lackingClass(await this.#list('networking.k8s.io/v1', 'IngressClass'), 'IngressClass', wanted);
    if (lack === undefined) return { notes: [`Ingress ${name} ${UNCHECKED}`], unserved: [] };
    const setting = wanted && wanted !== INGRESS_CLASS ? `{ classes: [${printable(wanted)}] }` : '{}';
    const others = await this.#refusalsInOwnClass(ingress);
    const reasons = [
      others.length === 0
        ? `${lack}. The routers serve it if the zone file has "ingress: ${setting}"`
        : `${lack}. The zone file needs "ingress: ${setting}", but that is not enough`,
      ...others,
    ];
    return {
      notes: [`Ingress ${name} will get no requests: ${reasons.join('; ')}`],
      unserved: [{ ingress: name, hosts: hostsOf(ingress), isRefused: true, reasons }],
    };
  }

  /** What the routers would still refuse if they served its class. */
  async #refusalsInOwnClass(ingress: Ingress): Promise<string[]> {
    const { ingress: settings } = this.#cluster.access;
    if (settings === undefined) return readIngress(ingress).refusals;
    const [objects, state] = await Promise.all([
      readIngressObjects(this.#cluster.api, []),
      this.#readState(),
    ]);
    // The release may delete or change the other Ingresses of its own namespace.
    const others = objects.ingresses.filter(
      ({ metadata }) => metadata.namespace !== ingress.metadata.namespace,
    );
    const { ingresses } = buildIngressTable({
      settings: { ...settings, classes: [...settings.classes, classOf(ingress) ?? INGRESS_CLASS] },
      objects: { ...objects, ingresses: [...others, ingress] },
      definitions: state.definitions,
      current: state.table,
    });
    return (
      ingresses.get(namespacedName(ingress.metadata))?.problems.filter(isRefusal).map(withoutRefusalPrefix) ??
      []
    );
  }

  async #getsCertificate(host: string, namespace: string, all: readonly Ingress[]): Promise<boolean> {
    if (this.#cluster.access.ingress?.ordersCertificates) return true;
    for (const one of all)
      if (
        one.metadata.namespace === namespace &&
        (await this.#hasSecret(namespace, tlsOf(one, host)?.secretName))
      )
        return true;
    const stored = ingressCertificates((await this.#readState()).table);
    return stored.has(host) || stored.has(wildcardOf(host));
  }

  async #hasSecret(namespace: string, name: string | undefined): Promise<boolean> {
    if (!name || !DNS_NAME.test(name)) return false;
    const ref = { apiVersion: 'v1', kind: 'Secret', name, namespace };
    return (
      this.#bundle.some((one) => objectKey(bundledRef(one)) === objectKey(ref)) ||
      (await this.#cluster.read(ref)) !== undefined
    );
  }

  /** Names a TLS Secret that is missing, unless the zone obtains the certificate instead. */
  async #certificateProblem({ metadata: { namespace }, spec }: Ingress): Promise<string | undefined> {
    const ordersCertificates = this.#cluster.access.ingress?.ordersCertificates;
    for (const { hosts, secretName: name } of spec.tls) {
      if (ordersCertificates && !hosts.some((host) => host.startsWith('*'))) continue;
      if (await this.#hasSecret(namespace, name)) continue;
      const secret =
        name && DNS_NAME.test(name)
          ? objectLabel({ apiVersion: 'v1', kind: 'Secret', name, namespace })
          : 'a Secret under "tls"';
      const why = ordersCertificates
        ? 'the zone obtains no certificate for its wildcard'
        : 'the zone file has no "https"';
      return `has no certificate until ${secret} exists, because ${why}`;
    }
    return undefined;
  }
}
