/** Which changes to the Kubernetes objects of an application stay within that application. */
import { VERSIONED_COPY_ANNOTATION, type BundledObject } from '../applications/bundle.ts';
import { isRecord, podSpecIn, valueAt } from '../applications/references.ts';
import { canonicalJson } from '../hash.ts';
import { objectKey, podSpecSchema } from '../services/spec/deployment.ts';
import { podIssues, podNeedsOf, type ZoneRules } from '../services/spec/zone-rules.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import type { ReleaseReach } from './scope.ts';

/** Namespaced kinds that grant no permission, and claim neither a host name nor a volume. */
const CHANGEABLE_KINDS = new Set([
  'v1 ConfigMap',
  'v1 Secret',
  'v1 Service',
  'apps/v1 Deployment',
  'apps/v1 StatefulSet',
  'autoscaling/v1 HorizontalPodAutoscaler',
  'autoscaling/v2 HorizontalPodAutoscaler',
  'batch/v1 CronJob',
  'batch/v1 Job',
  'policy/v1 PodDisruptionBudget',
]);

export const isChangeableKind = ({
  apiVersion,
  kind,
}: Pick<KubernetesObject, 'apiVersion' | 'kind'>): boolean => CHANGEABLE_KINDS.has(`${apiVersion} ${kind}`);

/** Fields of a `spec`, at any depth, that reach beyond the namespace. `host` is the target of a kubelet's probe. */
const PRIVILEGED_FIELDS = new Set(
  `appArmorProfile ephemeralContainers externalIPs externalName host hostIPC hostNetwork hostPID hostPort nodeName
  priorityClassName privileged procMount resourceClaims runtimeClassName seLinuxOptions serviceAccount
  serviceAccountName sysctls tolerations volumeClaimTemplates`.split(/\s+/),
);
const PLAIN_VOLUME_FIELD =
  /^(name|configMap|downwardAPI|emptyDir|image|persistentVolumeClaim|projected|secret)$/;
const PRIVILEGED_TYPE =
  /^(NodePort|LoadBalancer|Unconfined|Localhost|kubernetes\.io\/service-account-token)$/;
/** Labels and annotations on which node agents, webhooks or the kubelet act. */
const RESERVED_KEY = /(zonewright\.dev|amazonaws\.com|apparmor\.security\.beta\.kubernetes\.io)\//;

function isPrivileged(parent: string, key: string, value: unknown): boolean {
  if (parent === 'volumes') return !PLAIN_VOLUME_FIELD.test(key);
  if (parent === 'capabilities') return key === 'add';
  if (parent === 'labels' || parent === 'annotations')
    return RESERVED_KEY.test(key) && key !== VERSIONED_COPY_ANNOTATION;
  if (key === 'type') return PRIVILEGED_TYPE.test(String(value));
  return PRIVILEGED_FIELDS.has(key) && Boolean(value);
}

function privilegedFieldsIn(value: unknown, parent = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item: unknown) => privilegedFieldsIn(item, parent));
  if (!isRecord(value)) return [];
  return Object.entries(value).flatMap(([key, item]) =>
    isPrivileged(parent, key, item) ? `${key}: ${canonicalJson(item)}` : privilegedFieldsIn(item, key),
  );
}

/** The settings of an object that give access to something outside its namespace. They hold no data of a Secret. */
export function privilegesOf(object: KubernetesObject): string[] {
  const { metadata, spec, type } = object;
  const pod = podSpecSchema.safeParse(podSpecIn(object)).data;
  const written = pod ? podNeedsOf(pod).hostPaths.filter(({ readOnly }) => !readOnly) : [];
  return [
    ...privilegedFieldsIn({ metadata, spec, type }),
    ...written.map(({ path }) => `a writable mount of ${path}`),
  ];
}

/** Copies a value without the images of its containers. */
export function withoutImages<T>(value: T, parent = ''): T {
  if (Array.isArray(value)) return value.map((item: unknown) => withoutImages(item, parent)) as T;
  if (!isRecord(value)) return value;
  const isContainer = parent === 'containers' || parent === 'initContainers';
  const kept = Object.entries(value).filter(([key]) => !(isContainer && key === 'image'));
  return Object.fromEntries(kept.map(([key, item]) => [key, withoutImages(item, key)])) as T;
}

export interface ApplicationBounds {
  /** The namespaces of the application's Deployments. */
  readonly namespaces: readonly string[];
  /** Those of `namespaces` in which other services run, or can run. */
  readonly sharedNamespaces: readonly string[];
  readonly rules: ZoneRules;
}

const keyOf = ({ content, namespace }: BundledObject): string =>
  objectKey({ ...content, name: content.metadata.name, namespace });

/** Leaves out the digest, which the client wrote. */
const textOf = ({ content, namespace, role }: BundledObject): string =>
  canonicalJson([content, namespace, role]);

/** Returns the reach of each object that `wanted` adds, changes or removes. */
export function reachOfObjects(
  committed: readonly BundledObject[],
  wanted: readonly BundledObject[],
  bounds: ApplicationBounds,
): ReleaseReach[] {
  const unchanged = new Set(committed.map(textOf));
  const imageless = new Set(committed.map((one) => textOf(withoutImages(one))));
  const granted = new Set(
    committed
      .filter(({ content }) => isChangeableKind(content))
      .flatMap(({ content, namespace }) => privilegesOf(content).map((one) => `${namespace} ${one}`)),
  );
  const reachOf = (one: BundledObject, verb: string, onlyImages: boolean): ReleaseReach => {
    const { content, namespace } = one;
    const change = `${verb} ${content.kind} "${content.metadata.name}"`;
    const added = privilegesOf(content).find((privilege) => !granted.has(`${namespace} ${privilege}`));
    const problem =
      placeProblem(one, bounds, onlyImages) ??
      (added && `with ${added}`) ??
      podProblem(content, bounds.rules);
    return {
      beyondImages: onlyImages ? undefined : change,
      beyondService: problem && `${change} ${problem}`,
    };
  };
  const staying = new Set(wanted.map(keyOf));
  return [
    ...wanted
      .filter((one) => !unchanged.has(textOf(one)))
      .map((one) => reachOf(one, 'writes', imageless.has(textOf(withoutImages(one))))),
    ...committed.filter((one) => !staying.has(keyOf(one))).map((one) => reachOf(one, 'removes', false)),
  ];
}

function placeProblem(
  { content, namespace }: BundledObject,
  { namespaces, sharedNamespaces }: ApplicationBounds,
  onlyImages: boolean,
): string | undefined {
  if (!isChangeableKind(content)) return 'of a kind that can reach beyond the application';
  const written = content.metadata.namespace ?? namespace;
  if (written !== namespace || !namespaces.includes(namespace)) return `in namespace "${written}"`;
  return sharedNamespaces.includes(namespace) && !onlyImages
    ? `in namespace "${namespace}", which the application does not have to itself`
    : undefined;
}

function podProblem(object: KubernetesObject, rules: ZoneRules): string | undefined {
  if ((valueAt(object, 'spec.template') ?? valueAt(object, 'spec.jobTemplate')) === undefined)
    return undefined;
  const pod = podSpecSchema.safeParse(podSpecIn(object)).data;
  if (pod === undefined) return 'with a pod template that cannot be checked';
  const [issue] = podIssues('pods', podNeedsOf(pod), rules);
  return issue && `with ${canonicalJson(issue.value)}, but the zone expects ${issue.expected}`;
}
