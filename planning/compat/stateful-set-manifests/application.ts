/** For a zone with an older image: divides the objects of an application among the services that roll its Deployments. */
import { hash } from 'node:crypto';
import { stringifyExactJson } from '../../../domain/input/exact-json.ts';
import { MANAGED_BY_LABEL } from '../../../domain/services/kubernetes/objects.ts';
import { podNeedsOf } from '../../../domain/services/spec/zone-rules.ts';
import { parseIn, refusal, type ManifestObject } from '../../applications/read.ts';
import {
  indexWorkloads,
  mapReferences,
  podSpecIn,
  selects,
  targets,
  usedBy,
} from '../../../domain/applications/references.ts';
import { rolloutOf, type DeploymentRollout } from './rollout.ts';
import {
  MAX_BUNDLE_BYTES,
  podSpecSchema,
  type ServiceDeployment,
} from '../../../domain/services/spec/deployment.ts';
import type { ListedObject } from '../../../domain/resources/service-objects.ts';
import { StartOrder } from './start-order.ts';
import {
  applyRank,
  hasFixedData,
  isBuiltIn,
  isConfiguration,
  isNeverDeleted,
} from '../../../domain/applications/bundle.ts';
import type { Digests } from '../../applications/digests.ts';
import { hookOf } from '../../../domain/zone/kubernetes/helm-hooks.ts';

export interface ServiceFromManifests extends Omit<DeploymentRollout, 'template'> {
  readonly from: ServiceDeployment;
  /** The contents of its objects, with their Secrets. */
  readonly bundle: string;
}

export class Application {
  /** By Deployment, in the order of the manifests: the objects that go with it. */
  readonly #objects = new Map<ManifestObject, ManifestObject[]>();
  readonly #startOrder: StartOrder;
  readonly #digests: Digests;

  /** @param services the Deployment of each service, which is among `objects` */
  constructor(
    objects: readonly ManifestObject[],
    services: ReadonlyMap<string, ManifestObject>,
    digests: Digests,
  ) {
    for (const deployment of services.values()) this.#objects.set(deployment, []);
    const workloadsOf = indexWorkloads(objects);
    for (const one of objects.filter((other) => !this.#objects.has(other) && !isRollbackHook(other))) {
      // An object that only the Deployments of some services need belongs to those services. All services share the rest.
      const users = workloadsOf(one);
      const isShared = users.length === 0 || users.some((user) => !this.#objects.has(user));
      for (const user of isShared ? this.#objects.keys() : users) this.#objects.get(user)?.push(one);
    }
    this.#startOrder = new StartOrder(services, (deployment) => this.#beside(deployment));
    this.#digests = digests;
  }

  /** @throws {InvalidInput} if the Deployment cannot be rolled */
  serviceOf(deployment: ManifestObject): ServiceFromManifests {
    const {
      namespace,
      object: {
        metadata: { name },
      },
    } = deployment;
    const own = this.#objects.get(deployment) ?? [];
    const beside = this.#beside(deployment);
    const { template, ...rollout } = rolloutOf(deployment, beside);
    const used = usedBy(deployment.object, beside).filter(
      ({ object }) => isConfiguration(object) && hasFixedData(object),
    );
    const copies = new Map(
      used.map((one) => [`${one.object.kind} ${one.object.metadata.name}`, this.#copyOf(one)]),
    );
    const copied = new Set(copies.values());
    const all = [...own, ...copied].toSorted((a, b) => applyRank(a.object) - applyRank(b.object));
    const objects = all.map(({ object }) => object);
    const salt = this.#digests.salt(objects);
    const bundle = stringifyExactJson({ objects, salt });
    if (Buffer.byteLength(bundle) > MAX_BUNDLE_BYTES)
      throw refusal(
        deployment,
        'objects',
        `${Buffer.byteLength(bundle)} bytes`,
        `at most ${MAX_BUNDLE_BYTES / 2 ** 20} MiB beside one Deployment`,
      );
    const spec = mapReferences(
      template.spec,
      (kind, original) => copies.get(`${kind} ${original}`)?.object.metadata.name ?? original,
    );
    const from = {
      name,
      namespace,
      template: { metadata: this.#digests.withKeyedChecksums(template.metadata), spec },
      objects: all.map((one) => this.#listed(one, copied.has(one) ? 'copy' : roleOf(one, deployment))),
      bundle: hash('sha256', bundle),
      after: this.#startOrder.servicesBefore(deployment),
    };
    return { ...rollout, from, bundle };
  }

  /** The objects of a Deployment that are in its namespace. */
  #beside(deployment: ManifestObject): ManifestObject[] {
    return this.#objects.get(deployment)?.filter(({ namespace }) => namespace === deployment.namespace) ?? [];
  }

  #copyOf(one: ManifestObject): ManifestObject {
    const copy = this.#digests.copyOf(one.object);
    return { ...one, object: { ...copy, metadata: { ...copy.metadata, labels: MANAGED_BY_LABEL } } };
  }

  #listed(one: ManifestObject, role: ListedObject['role']): ListedObject {
    const { object, namespace } = one;
    const pods = podSpecIn(object);
    return {
      apiVersion: object.apiVersion,
      kind: object.kind,
      name: object.metadata.name,
      namespace,
      digest: this.#digests.of(object),
      ...(role && { role }),
      ...(isNeverDeleted(object) && { keep: true }),
      ...(pods !== undefined &&
        isBuiltIn(object) && {
          pods: podNeedsOf(parseIn(one, podSpecSchema, pods)),
        }),
    };
  }
}

const isRollbackHook = ({ object }: ManifestObject): boolean =>
  hookOf(object)?.events.every((event) => !/install|upgrade/.test(event)) === true;

function roleOf({ object, namespace }: ManifestObject, deployment: ManifestObject): ListedObject['role'] {
  if (namespace !== deployment.namespace) return undefined;
  if (targets(object, deployment.object)) return 'autoscaler';
  return object.kind === 'Service' && selects(object, deployment.object) ? 'service' : undefined;
}
