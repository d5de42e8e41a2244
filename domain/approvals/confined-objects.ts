/** Which changes to the Kubernetes objects of an application stay within that application. */
import { mapAt } from '../applications/references.ts';
import { selectorMatches } from '../zone/kubernetes/disruption-budgets.ts';
import { type BundledObject, isConfiguration } from '../applications/bundle.ts';
import { isReleaseSecret } from '../applications/charts.ts';
import { leastProblem, podTemplateIn, settingsProblem, podTemplateProblem } from './protected-changes.ts';
import { type ZoneRules, podIssues, podNeedsOf } from '../services/spec/zone-rules.ts';
import { objectKey, podSpecSchema } from '../services/spec/deployment.ts';
import { protectedObjectSettings, isChangeableKind } from './changeable-fields.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { isEqualJson, canonicalJson } from '../hash.ts';
import type { ListedObject } from '../resources/service-objects.ts';
import { isRecord, valueAt } from '../unknown-values.ts';
import type { ReleaseReach } from './scope.ts';

/** A chart writes its version and its `appVersion` into the labels of every object. */
const VERSION_LABELS = ['app.kubernetes.io/version', 'helm.sh/chart', 'chart'];

function withoutFields<T>(value: T, isLeftOut: (path: string, key: string) => boolean, path = ''): T {
  if (Array.isArray(value)) return value.map((item: unknown) => withoutFields(item, isLeftOut, path)) as T;
  if (!isRecord(value)) return value;
  const kept = Object.entries(value).filter(([key]) => !isLeftOut(path, key));
  return Object.fromEntries(
    kept.map(([key, item]) => [key, withoutFields(item, isLeftOut, `${path}.${key}`)]),
  ) as T;
}

/** A pod's checksum of a ConfigMap covers that object's labels too. */
const isVersionLabel = (path: string, key: string): boolean =>
  path.endsWith('.metadata.labels')
    ? VERSION_LABELS.includes(key)
    : path.endsWith('.template.metadata.annotations') && key.startsWith('checksum/');

/** Copies a value without the images of its containers, and without the labels that name their version. */
export const withoutImages = <T>(value: T): T =>
  withoutFields(
    value,
    (path, key) =>
      isVersionLabel(path, key) || (key === 'image' && /\.(containers|initContainers)$/.test(path)),
  );

export interface ApplicationBounds {
  /** The namespaces of the application's Deployments. */
  readonly namespaces: readonly string[];
  /** Those of `namespaces` in which other services run, or can run. */
  readonly sharedNamespaces: readonly string[];
  readonly rules: ZoneRules;
}

const refOf = ({
  content: { apiVersion, kind, metadata },
  namespace,
}: BundledObject): ClusterClaims['objects'][number] => ({ apiVersion, kind, name: metadata.name, namespace });
const keyOf = (one: BundledObject): string => objectKey(refOf(one));

/** Leaves out the digest, which the client wrote. */
const textOf = ({ content, namespace, role }: BundledObject): string =>
  canonicalJson([withoutFields(content, isVersionLabel), namespace, role]);

const workloadsIn = (objects: readonly BundledObject[], namespace: string): KubernetesObject[] =>
  objects
    .filter((one) => one.namespace === namespace)
    .map(({ content }) => content)
    .filter((object) => isChangeableKind(object) && podTemplateIn(object) !== undefined);

/** Returns the reach of each object that `wanted` adds, changes or removes. */
export function reachOfObjects(
  committed: readonly BundledObject[],
  wanted: readonly BundledObject[],
  bounds: ApplicationBounds,
): ReleaseReach[] {
  const unchanged = new Set(committed.map(textOf));
  const imageless = new Set(committed.map((one) => textOf(withoutImages(one))));
  // A hook can have the name of another object.
  const byKey = Map.groupBy(committed, keyOf);
  const reachOf = (
    one: BundledObject,
    verb: string,
    onlyImages: boolean,
    problemOf: () => string | undefined,
  ): ReleaseReach => {
    const change = `${verb} ${one.content.kind} "${one.content.metadata.name}"`;
    const problem = placeProblem(one, bounds, onlyImages) ?? problemOf();
    return {
      beyondImages: onlyImages ? undefined : change,
      beyondService: problem && `${change} ${problem}`,
    };
  };
  const writeProblem = (one: BundledObject): string | undefined => {
    const before = byKey.get(keyOf(one))?.map(({ content }) => content) ?? [];
    const keepsSpec = before.some(({ spec }) => isEqualJson(spec, one.content['spec']));
    return (
      (before.length > 0
        ? leastProblem(before.map((predecessor) => changeProblem(predecessor, one.content)))
        : newObjectProblem(one.content, workloadsIn(committed, one.namespace))) ??
      (keepsSpec ? undefined : targetProblem(one, wanted)) ??
      podProblem(one.content, bounds.rules)
    );
  };
  // Every release of a chart writes this Secret. Values in it would reach an administrator's next release.
  const countsRevision = (one: BundledObject): boolean =>
    isReleaseSecret(one.content) &&
    byKey.get(keyOf(one))?.every(({ content }) => isReleaseSecret(content)) === true &&
    one.content['stringData'] === undefined &&
    [undefined, btoa('{}')].includes(valueAt(one.content, 'data.values') as string | undefined);
  const staying = new Set(wanted.map(keyOf));
  return [
    ...wanted
      .filter((one) => !unchanged.has(textOf(one)))
      .map((one) =>
        reachOf(one, 'writes', imageless.has(textOf(withoutImages(one))) || countsRevision(one), () =>
          writeProblem(one),
        ),
      ),
    ...committed
      .filter((one) => !staying.has(keyOf(one)))
      .map((one) => reachOf(one, 'removes', false, () => objectProblem(undefined, one.content))),
  ];
}

function objectProblem(before: KubernetesObject | undefined, after: KubernetesObject): string | undefined {
  const problem = settingsProblem(
    before ? protectedObjectSettings(withoutImages(before)) : [],
    protectedObjectSettings(withoutImages(after)),
  );
  // A misspelt field of a Secret can hold its data.
  return after.kind === 'Secret' ? problem?.replace(/(?<! type): .*/s, '') : problem;
}

function changeProblem(before: KubernetesObject, after: KubernetesObject): string | undefined {
  const was = podTemplateIn(before);
  const template = podTemplateIn(after);
  return (
    objectProblem(before, after) ??
    ((was ?? template) === undefined ? undefined : podTemplateProblem(was, template))
  );
}

/** The pods of a new workload, such as a migration, may have the access of one existing workload, with its hardening. */
function newObjectProblem(
  object: KubernetesObject,
  workloads: readonly KubernetesObject[],
): string | undefined {
  const template = podTemplateIn(object);
  const models =
    workloads.length > 0
      ? workloads.map(podTemplateIn)
      : [{ spec: { containers: [{ name: '', image: '' }] } }];
  return (
    objectProblem(undefined, object) ??
    (template === undefined
      ? undefined
      : leastProblem(models.map((model) => podTemplateProblem(model, template, true))))
  );
}

const podLabelsOf = (workload: KubernetesObject): Record<string, string> =>
  mapAt(podTemplateIn(workload), 'metadata.labels') as Record<string, string>;

const scales = (autoscaler: KubernetesObject, { kind, metadata }: KubernetesObject): boolean =>
  valueAt(autoscaler, 'spec.scaleTargetRef.kind') === kind &&
  valueAt(autoscaler, 'spec.scaleTargetRef.name') === metadata.name;

/** An autoscaler or a disruption budget must apply to the application's own pods, and must let their nodes be drained. */
function targetProblem(
  { content, namespace }: BundledObject,
  wanted: readonly BundledObject[],
): string | undefined {
  const foreign = "for a workload that is not the application's";
  if (content.kind === 'HorizontalPodAutoscaler')
    return workloadsIn(wanted, namespace).some((one) => scales(content, one)) ? undefined : foreign;
  if (content.kind !== 'PodDisruptionBudget') return undefined;
  const selected = workloadsIn(wanted, namespace).filter((one) =>
    selectorMatches(mapAt(content, 'spec.selector'), podLabelsOf(one)),
  );
  if (selected.length === 0) return foreign;
  const podsOf = (workload: KubernetesObject): number =>
    Number(
      valueAt(
        wanted.find((one) => scales(one.content, workload)),
        'content.spec.minReplicas',
      ) ??
        valueAt(workload, 'spec.replicas') ??
        1,
    );
  const pods = Math.max(
    1,
    selected.reduce((sum, one) => sum + podsOf(one), 0),
  );
  const count = (value: unknown): number =>
    String(value).endsWith('%') ? Math.ceil((Number.parseFloat(String(value)) * pods) / 100) : Number(value);
  const { maxUnavailable, minAvailable } = mapAt(content, 'spec');
  return count(maxUnavailable ?? pods - count(minAvailable ?? 0)) > 0
    ? undefined
    : 'that allows no disruption, and so blocks drains';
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
  const pod = podSpecSchema.safeParse(valueAt(podTemplateIn(object), 'spec')).data;
  const [issue] = pod ? podIssues('pods', podNeedsOf(pod), rules) : [];
  return issue && `with ${canonicalJson(issue.value)}, but the zone expects ${issue.expected}`;
}

/** What only the cluster can judge about a release. */
export interface ClusterClaims {
  /** The objects that are new in the manifests. Another installer may have objects of these names. */
  readonly objects: readonly Pick<ListedObject, 'apiVersion' | 'kind' | 'name' | 'namespace'>[];
  /** Pods with new labels. NetworkPolicies must treat them like the pods of one of the `models`. */
  readonly pods: readonly {
    readonly workload: string;
    readonly namespace: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly models: readonly Readonly<Record<string, string>>[];
  }[];
}

const isVersionedCopy = ({ role, content }: BundledObject): boolean =>
  role === 'copy' && isConfiguration(content) && /-[\da-f]{10}$/.test(content.metadata.name);

/** Returns undefined for a release that adds no object and relabels no pod. */
export function claimsOf(
  committed: readonly BundledObject[],
  wanted: readonly BundledObject[],
): ClusterClaims | undefined {
  const byKey = Map.groupBy(committed, keyOf);
  const objects = wanted.filter((one) => !byKey.has(keyOf(one)) && !isVersionedCopy(one)).map(refOf);
  const pods = wanted.flatMap((one) => {
    const { content, namespace } = one;
    if (workloadsIn([one], namespace).length === 0) return [];
    const models = workloadsIn(byKey.get(keyOf(one)) ?? committed, namespace);
    if (
      models.some((model) =>
        isEqualJson(podLabelsOf(withoutImages(model)), podLabelsOf(withoutImages(content))),
      )
    )
      return [];
    return {
      workload: `${content.kind} "${content.metadata.name}"`,
      namespace,
      labels: podLabelsOf(content),
      models: models.map(podLabelsOf),
    };
  });
  return objects.length + pods.length > 0 ? { objects, pods } : undefined;
}
