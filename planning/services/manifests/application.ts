/** Divides the objects of an application among the services that roll its Deployments. */
import { createHmac, hash } from 'node:crypto';
import { stringifyExactJson } from '../../../domain/input/exact-json.ts';
import { MANAGED_BY_LABEL } from '../../../domain/services/kubernetes/objects.ts';
import { podNeedsOf } from '../../../domain/services/plan/zone-rules.ts';
import type { KubernetesObject } from '../../../domain/zone/kubernetes/initial-resources.ts';
import { isAnnotatedToKeep } from '../../../domain/zone/kubernetes/resource-secrets.ts';
import { parseIn, refusal, type ManifestObject } from './read.ts';
import {
  indexWorkloads,
  mapAt,
  mapReferences,
  podSpecIn,
  selects,
  targets,
  usedBy,
  isConfiguration,
} from './references.ts';
import { rolloutOf, type DeploymentRollout } from './rollout.ts';
import {
  MAX_BUNDLE_BYTES,
  podSpecSchema,
  type PodTemplate,
  type ServiceDeployment,
} from '../../../domain/services/spec/deployment.ts';
import type { ListedObject } from '../../../domain/resources/service-objects.ts';
import { StartOrder } from './start-order.ts';

export interface ServiceFromManifests extends Omit<DeploymentRollout, 'template'> {
  readonly from: ServiceDeployment;
  /** The contents of its objects, with their Secrets. */
  readonly bundle: string;
}

/** Applied in this order, before all other kinds. */
const FIRST = [
  'Namespace',
  'CustomResourceDefinition',
  'PriorityClass',
  'ServiceAccount',
  'Secret',
  'ConfigMap',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'ClusterRole',
  'Role',
  'ClusterRoleBinding',
  'RoleBinding',
  'Service',
];
const rankOf = ({ object }: ManifestObject): number =>
  FIRST.includes(object.kind) ? FIRST.indexOf(object.kind) : FIRST.length;

/** One without data is filled at run time, by the application or a controller. */
const hasFixedData = (object: KubernetesObject): boolean =>
  object['type'] !== 'kubernetes.io/service-account-token' &&
  Object.values({ ...mapAt(object, 'data'), ...mapAt(object, 'binaryData') }).some((value) => value !== '');

const BUILT_IN_GROUP =
  /^(v1$|(apps|autoscaling|batch|policy|(admissionregistration|apiregistration|(gateway\.)?networking|rbac\.authorization|scheduling)\.k8s\.io)\/)/;
const mayHoldData = (object: KubernetesObject): boolean =>
  !BUILT_IN_GROUP.test(object.apiVersion) ||
  /^(Namespace|PersistentVolume(Claim)?|StatefulSet)$/.test(object.kind) ||
  (isConfiguration(object) && !hasFixedData(object));

export class Application {
  /** By Deployment, in the order of the manifests: the objects that go with it. */
  readonly #objects = new Map<ManifestObject, ManifestObject[]>();
  readonly #startOrder: StartOrder;
  readonly #key: string | undefined;

  /**
   * @param services the Deployment of each service, which is among `objects`
   * @param key for manifests with Secrets. It keeps a digest from confirming a guessed password.
   */
  constructor(
    objects: readonly ManifestObject[],
    services: ReadonlyMap<string, ManifestObject>,
    key: string | undefined,
  ) {
    for (const deployment of services.values()) this.#objects.set(deployment, []);
    const workloadsOf = indexWorkloads(objects);
    for (const one of objects.filter((other) => !this.#objects.has(other))) {
      // An object that only the Deployments of some services need is theirs. All services share the rest.
      const users = workloadsOf(one);
      const isShared = users.length === 0 || users.some((user) => !this.#objects.has(user));
      for (const user of isShared ? this.#objects.keys() : users) this.#objects.get(user)?.push(one);
    }
    this.#startOrder = new StartOrder(services, (deployment) => this.#beside(deployment));
    this.#key = key;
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
    const all = [...own, ...copied].toSorted((a, b) => rankOf(a) - rankOf(b));
    const objects = all.map(({ object }) => object);
    const salt = this.#key && this.#keyedHash(objects);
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
      template: { metadata: this.#withKeyedChecksums(template.metadata), spec },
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

  /** Each version of the pods reads a copy of its own, so a new configuration never reaches the old ones. */
  #copyOf(one: ManifestObject): ManifestObject {
    const { apiVersion, kind, metadata, type, data, binaryData } = one.object;
    const content = { apiVersion, kind, type, data, binaryData };
    const digest = kind === 'Secret' ? this.#keyedHash(content) : hash('sha256', stringifyExactJson(content));
    const name = `${metadata.name.slice(0, 240)}-${digest.slice(0, 10)}`;
    return { ...one, object: { ...content, metadata: { name, labels: MANAGED_BY_LABEL } } };
  }

  #listed(one: ManifestObject, role: ListedObject['role']): ListedObject {
    const { object, namespace } = one;
    const pods = podSpecIn(object);
    // A workload may have the checksum of a Secret.
    const mayBeSecret = object.kind === 'Secret' || /checksum/i.test(stringifyExactJson(object));
    return {
      apiVersion: object.apiVersion,
      kind: object.kind,
      name: object.metadata.name,
      namespace,
      digest: (mayBeSecret ? this.#keyedHash(object) : hash('sha256', stringifyExactJson(object))).slice(
        0,
        12,
      ),
      ...(role && { role }),
      ...((mayHoldData(object) || isAnnotatedToKeep(object)) && { keep: true }),
      ...(pods !== undefined &&
        BUILT_IN_GROUP.test(object.apiVersion) && {
          pods: podNeedsOf(parseIn(one, podSpecSchema, pods)),
        }),
    };
  }

  /** Charts annotate pods with the plain hash of a Secret. */
  #withKeyedChecksums(metadata: PodTemplate['metadata']): PodTemplate['metadata'] {
    if (this.#key === undefined || metadata.annotations === undefined) return metadata;
    const entries = Object.entries(metadata.annotations).map(([key, value]): [string, string] => [
      key,
      /checksum/i.test(key) ? this.#keyedHash(value) : value,
    ]);
    return { ...metadata, annotations: Object.fromEntries(entries) };
  }

  #keyedHash(value: unknown): string {
    return createHmac('sha256', this.#key ?? '')
      .update(stringifyExactJson(value))
      .digest('hex');
  }
}

function roleOf({ object, namespace }: ManifestObject, deployment: ManifestObject): ListedObject['role'] {
  if (namespace !== deployment.namespace) return undefined;
  if (targets(object, deployment.object)) return 'autoscaler';
  return object.kind === 'Service' && selects(object, deployment.object) ? 'service' : undefined;
}
