/** Finds what Ingresses outside an application's manifests need of its Services. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import { keepUsedPorts, type KeptPorts } from '../../domain/applications/outside-ingresses.ts';
import { backendsOf } from '../../domain/applications/references.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { bundledRef, type ApplicationCluster, type LiveObject } from './cluster.ts';

const INGRESSES = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' };

const isService = ({ apiVersion, kind }: Pick<ListedObject, 'apiVersion' | 'kind'>): boolean =>
  apiVersion === 'v1' && kind === 'Service';

export class OutsideIngresses {
  readonly #cluster: ApplicationCluster;
  readonly #bundle: readonly BundledObject[];
  readonly #own: ReadonlySet<string>;
  readonly #byNamespace = new Map<string, Promise<LiveObject[]>>();

  /** @param going the objects of earlier manifests, which the release deletes unless the bundle has them */
  constructor(cluster: ApplicationCluster, bundle: readonly BundledObject[], going: readonly ListedObject[]) {
    this.#cluster = cluster;
    this.#bundle = bundle;
    this.#own = new Set([...bundle.map(bundledRef), ...going].map(objectKey));
  }

  async portsToKeep(one: BundledObject, live: LiveObject | undefined): Promise<KeptPorts | undefined> {
    if (live === undefined || !isService(one.content)) return undefined;
    const own = this.#bundle.flatMap(({ content, namespace }) =>
      namespace === one.namespace ? content : [],
    );
    return keepUsedPorts(live, one.content, { outside: await this.#in(one.namespace), own });
  }

  /** Leaves out the Services that stay for such an Ingress. */
  async withoutUsedServices(objects: readonly ListedObject[]): Promise<ListedObject[]> {
    const unused: ListedObject[] = [];
    for (const one of objects) {
      const backends = isService(one) ? (await this.#in(one.namespace)).flatMap(backendsOf) : [];
      if (!backends.some(({ name }) => name === one.name)) unused.push(one);
    }
    return unused;
  }

  async #in(namespace: string): Promise<LiveObject[]> {
    const listed = this.#byNamespace.getOrInsertComputed(namespace, () =>
      this.#cluster.list({ ...INGRESSES, namespace }),
    );
    return (await listed).filter(
      ({ metadata: { name } }) => !this.#own.has(objectKey({ ...INGRESSES, namespace, name })),
    );
  }
}
