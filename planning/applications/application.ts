/** Seals the objects of an application into one bundle, and describes the Deployment of each service. */
import { hash } from 'node:crypto';
import { packObjects } from '../../connections/state/packed-objects.ts';
import {
  applyRank,
  hasFixedData,
  isConfiguration,
  isNeverDeleted,
  VERSIONED_COPY_ANNOTATION,
  type BundledObject,
  type PackedBundle,
} from '../../domain/applications/bundle.ts';
import { indexWorkloads, mapAt, mapReferences, selects } from '../../domain/applications/references.ts';
import { needsAwsAccess } from '../../domain/objects/isolation.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import {
  MAX_BUNDLE_BYTES,
  type PodTemplate,
  type ServiceDeployment,
} from '../../domain/services/spec/deployment.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { readDeployment, METADATA_FIELDS } from './checks.ts';
import type { ManifestObject } from './read.ts';
import { SERVICE_NAME } from '../../domain/discovery/keys.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import type { Digests } from './digests.ts';

export interface BundledApplication {
  /** The contents of all objects, with their Secrets. */
  readonly text: string;
  readonly digest: string;
  /** By service. */
  readonly deployments: ReadonlyMap<string, ServiceDeployment>;
}

const wantsCopies = ({ object }: ManifestObject): boolean =>
  mapAt(object, 'metadata.annotations')[VERSIONED_COPY_ANNOTATION] !== 'false';

/** @param services the Deployment of each service, which is among `objects` */
export function bundleApplication(
  objects: readonly ManifestObject[],
  services: ReadonlyMap<string, ManifestObject>,
  digests: Digests,
): BundledApplication {
  const copies = new VersionedCopies(objects, digests);
  const released = new Map([...services.values()].map((one) => [one, withCopies(one, copies, digests)]));
  const bundled = (
    content: KubernetesObject,
    namespace: string,
    role?: BundledObject['role'],
  ): BundledObject => ({
    content,
    namespace,
    digest: digests.of(content),
    role,
  });
  const all = [
    ...objects.map((one) =>
      bundled(
        released.get(one)?.content ?? one.object,
        one.namespace,
        released.has(one) ? 'deployment' : undefined,
      ),
    ),
    ...copies.used().map(({ object, namespace }) => bundled(object, namespace, 'copy')),
  ].toSorted((a, b) => applyRank(a.content) - applyRank(b.content));
  const text = pack(all, digests);
  const digest = hash('sha256', text);
  const own = objectsByDeployment(objects, new Set(released.keys()), digests);
  const shared = {
    bundle: digest,
    after: [],
    application: applicationName(services),
    ...(objects.some(({ object }) => needsAwsAccess(object)) && { usesAws: true as const }),
  };
  const deployments = [...services].map(([service, one]): [string, ServiceDeployment] => {
    const { template, replicas } = released.get(one) as ReleasedDeployment;
    const { name } = one.object.metadata;
    return [
      service,
      {
        ...shared,
        name,
        namespace: one.namespace,
        template,
        ...(replicas !== undefined && { replicas }),
        objects: own.get(one) ?? [],
      },
    ];
  });
  return { text, digest, deployments: new Map(deployments) };
}

/** The name of the Helm release if all Deployments belong to the same release, and otherwise the first service's name. */
function applicationName(services: ReadonlyMap<string, ManifestObject>): string {
  const releases = new Set(
    [...services.values()].map(
      ({ object }) => mapAt(object, 'metadata.labels')['app.kubernetes.io/instance'],
    ),
  );
  const [release] = releases;
  return releases.size === 1 && typeof release === 'string' && SERVICE_NAME.test(release)
    ? release
    : ([...services.keys()].toSorted()[0] ?? '');
}

function pack(objects: readonly BundledObject[], digests: Digests): string {
  const packed = packObjects(objects);
  const text = JSON.stringify({ packed, salt: digests.salt(packed) } satisfies PackedBundle);
  if (text.length <= MAX_BUNDLE_BYTES) return text;
  const expected = `at most ${MAX_BUNDLE_BYTES / 2 ** 20} MiB after compression; apply them as several applications`;
  throw new InvalidInput('the manifests', [{ path: 'objects', value: `${text.length} bytes`, expected }]);
}

interface ReleasedDeployment {
  readonly content: KubernetesObject;
  readonly template: PodTemplate;
  readonly replicas: number | undefined;
}

function withCopies(
  deployment: ManifestObject,
  copies: VersionedCopies,
  digests: Digests,
): ReleasedDeployment {
  const { template: written, replicas } = readDeployment(deployment);
  const rename = (kind: string, name: string): string =>
    wantsCopies(deployment) ? copies.nameFor(deployment.namespace, kind, name) : name;
  const template = {
    metadata: digests.withKeyedChecksums(written.metadata),
    spec: mapReferences(written.spec, rename),
  };
  // This leaves out the keys that only hold YAML anchors.
  const { apiVersion, kind, metadata, spec } = deployment.object;
  const known = Object.fromEntries(
    Object.entries(metadata).filter(([key]) => METADATA_FIELDS.includes(key)),
  ) as typeof metadata;
  return {
    template,
    replicas,
    content: { apiVersion, kind, metadata: known, spec: { ...(spec as object), template } },
  };
}

class VersionedCopies {
  readonly #originals: ReadonlyMap<string, ManifestObject>;
  readonly #copies = new Map<ManifestObject, ManifestObject>();
  readonly #digests: Digests;

  constructor(objects: readonly ManifestObject[], digests: Digests) {
    const originals = objects.filter(
      (one) => isConfiguration(one.object) && hasFixedData(one.object) && wantsCopies(one),
    );
    this.#originals = new Map(
      originals.map((one) => [`${one.namespace} ${one.object.kind} ${one.object.metadata.name}`, one]),
    );
    this.#digests = digests;
  }

  /** The name under which pods read an object. */
  nameFor(namespace: string, kind: string, name: string): string {
    const original = this.#originals.get(`${namespace} ${kind} ${name}`);
    if (original === undefined) return name;
    const copy = this.#copies.getOrInsertComputed(original, () => ({
      ...original,
      object: this.#digests.copyOf(original.object),
    }));
    return copy.object.metadata.name;
  }

  used(): ManifestObject[] {
    return [...this.#copies.values()];
  }
}

/** The objects that only the Deployments of services use, select or scale. They are deleted with the last such service. */
function objectsByDeployment(
  objects: readonly ManifestObject[],
  deployments: ReadonlySet<ManifestObject>,
  digests: Digests,
): Map<ManifestObject, ListedObject[]> {
  const workloadsOf = indexWorkloads(objects);
  const own = new Map([...deployments].map((one) => [one, [] as ListedObject[]]));
  for (const one of objects.filter((other) => !deployments.has(other))) {
    const { object, namespace } = one;
    const users = workloadsOf(one);
    if (users.length === 0 || users.some((user) => !deployments.has(user))) continue;
    const { apiVersion, kind, metadata } = object;
    const listed = {
      apiVersion,
      kind,
      name: metadata.name,
      namespace,
      digest: digests.of(object),
      ...(isNeverDeleted(object) && { keep: true as const }),
    };
    for (const user of users) {
      const role = valueAt(object, 'spec.scaleTargetRef')
        ? 'autoscaler'
        : kind === 'Service' && selects(object, user.object)
          ? 'service'
          : undefined;
      own.get(user)?.push({ ...listed, ...(role && { role }) });
    }
  }
  return own;
}
