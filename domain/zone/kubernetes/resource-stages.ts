/**
 * Splits a manifest or chart into stages that apply its objects in the same order as `kubectl apply` or `helm install`.
 */
import type { KubernetesObject } from './initial-resources.ts';
import { apisDefinedByCrd, isCrd } from './apis.ts';
import { hasReadinessCheck, runsToCompletion } from './readiness.ts';

export interface HelmHook<T> {
  /** The Helm hook's Kubernetes objects: one, or several if the hook is a `List`. */
  readonly objects: readonly T[];
  readonly deleteBefore: boolean;
  readonly deleteAfter: boolean;
}

/** The objects of a manifest or chart, grouped by Helm install phase. A plain manifest has only `objects`. */
export interface ObjectsByHelmInstallPhase<T> {
  /** The CustomResourceDefinitions in a chart's `crds/` folder. */
  readonly definitions?: readonly T[];
  readonly preInstall?: readonly HelmHook<T>[];
  readonly objects: readonly T[];
  readonly postInstall?: readonly HelmHook<T>[];
}

/** A batch of objects that one idempotent activity handles, followed by a wait. Objects are given by index. */
export interface ApplyStage {
  /** `create` leaves an existing object as it is. `delete` returns when the objects are gone. */
  readonly action: 'apply' | 'create' | 'delete';
  readonly objects: readonly number[];
  /** Indices of the objects that must be ready before the next stage starts. */
  readonly awaited: readonly number[];
}

/** A rendered manifest or chart as saved in the zone store. */
export interface RenderedManifestOrChart {
  /** The default namespace for objects that set none. */
  readonly namespace: string;
  /** The Kubernetes objects, in the order in which they are applied. */
  readonly objects: readonly KubernetesObject[];
  /** The source file of each object, in the same order as `objects`. */
  readonly origins: readonly string[];
  readonly stages: readonly ApplyStage[];
  /**
   * The indices of the objects that are redacted copies of encrypted ones. `entry` is the name of the manifest or
   * chart, included so that two charts that differ only in their secrets get different digests.
   */
  readonly sealed?: { readonly entry: string; readonly objects: readonly number[] };
}

export type StagedManifestOrChart = Omit<RenderedManifestOrChart, 'sealed'>;

interface SourcedObject {
  readonly object: KubernetesObject;
  readonly origin: string;
}

/** The source shown for a Namespace that zonewright adds because the zone file names it and no manifest creates it. */
export const IMPLICIT_NAMESPACE_ORIGIN = 'the zone file';

/** Maximum number of objects per stage, so that their API requests fit into one activity attempt. */
export const STAGE_OBJECTS = 100;

const isNamespace = ({ apiVersion, kind }: KubernetesObject): boolean =>
  apiVersion === 'v1' && kind === 'Namespace';

/** What an object provides to other objects: a namespace, or the APIs of a CRD. */
export const providedNamespacesAndApis = (object: KubernetesObject): string[] =>
  isNamespace(object) ? [`namespace ${object.metadata.name}`] : apisDefinedByCrd(object);

const neededBy = (object: KubernetesObject, namespace: string): string[] =>
  isNamespace(object) || isCrd(object)
    ? []
    : [`namespace ${object.metadata.namespace ?? namespace}`, `${object.apiVersion}/${object.kind}`];

/** Moves each Namespace and CRD ahead of the first object that needs it. All other objects keep their order. */
function inOrder(all: readonly SourcedObject[], namespace: string): SourcedObject[] {
  const providers = new Map(
    all
      .toReversed()
      .flatMap((found) => providedNamespacesAndApis(found.object).map((what) => [what, found] as const)),
  );
  const needed = ({ object }: SourcedObject): SourcedObject[] =>
    neededBy(object, namespace).flatMap((what) => providers.get(what) ?? []);
  return [...new Set(all.flatMap((found) => [...needed(found), found]))];
}

class StageList {
  readonly found: SourcedObject[] = [];
  readonly stages: { readonly action: ApplyStage['action']; objects: number[]; awaited: number[] }[] = [];

  /** Appends objects and returns their indices. */
  add(all: readonly SourcedObject[]): number[] {
    return all.map((one) => this.found.push(one) - 1);
  }

  select(positions: readonly number[], test: (object: KubernetesObject) => boolean): number[] {
    return positions.filter((at) => test((this.found[at] as SourcedObject).object));
  }

  run(action: ApplyStage['action'], positions: readonly number[]): void {
    for (const at of positions) {
      const last = this.stages.at(-1);
      const fits =
        last?.action === action && last.awaited.length === 0 && last.objects.length < STAGE_OBJECTS;
      if (fits) last.objects.push(at);
      else this.stages.push({ action, objects: [at], awaited: [] });
    }
  }

  wait(positions: readonly number[]): void {
    const last = this.stages.at(-1);
    if (last !== undefined) last.awaited = [...new Set([...last.awaited, ...positions])];
  }

  /** Adds stages that run Helm hooks one by one, and then delete the hooks marked `deleteAfter` in reverse order. */
  hooks(hooks: readonly HelmHook<SourcedObject>[]): void {
    const placed = hooks.map((hook) => ({ ...hook, positions: this.add(hook.objects) }));
    // Never delete CRDs (Helm does not) or Namespaces (they might hold objects of earlier manifests or charts).
    const deleted = (when: 'deleteBefore' | 'deleteAfter'): number[] =>
      this.select(
        placed.flatMap((hook) => (hook[when] ? hook.positions : [])),
        (object) => !isCrd(object) && !isNamespace(object),
      );
    this.run('delete', deleted('deleteBefore'));
    for (const { positions } of placed) {
      this.run('apply', positions);
      this.wait(this.select(positions, runsToCompletion));
    }
    this.run('delete', deleted('deleteAfter').toReversed());
  }
}

/**
 * Splits the objects of a manifest or chart into the stages in which they are applied.
 *
 * @param existing the namespaces and APIs that the cluster will already have, in the format of `providedNamespacesAndApis`
 */
export function planApplyStages(
  { definitions = [], preInstall = [], objects, postInstall = [] }: ObjectsByHelmInstallPhase<SourcedObject>,
  namespace: string,
  existing: ReadonlySet<string>,
): StagedManifestOrChart {
  const list = new StageList();
  const early = list.add(definitions);
  list.run('apply', early);
  const own = `namespace ${namespace}`;
  const createsOwnNamespace =
    preInstall.length === 0 && objects.some(({ object }) => providedNamespacesAndApis(object)[0] === own);
  if (
    !existing.has(own) &&
    !createsOwnNamespace &&
    !/^(default|kube-(system|public|node-lease))$/.test(namespace)
  ) {
    const object = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } };
    list.run('create', list.add([{ object, origin: IMPLICIT_NAMESPACE_ORIGIN }]));
  }
  list.hooks(preInstall);
  const ordinary = list.add(inOrder(objects, namespace));
  list.run('apply', ordinary);
  // Run post-install hooks before waiting, like Helm without --wait: some workloads need a hook to become ready.
  list.hooks(postInstall);
  list.wait(list.select([...early, ...ordinary], hasReadinessCheck));
  return {
    namespace,
    objects: list.found.map(({ object }) => object),
    origins: list.found.map(({ origin }) => origin),
    stages: list.stages,
  };
}

/** Splits the hooks of one event into stages. */
export function planHookStages(
  hooks: readonly HelmHook<SourcedObject>[],
): Pick<StagedManifestOrChart, 'objects' | 'origins' | 'stages'> {
  const list = new StageList();
  list.hooks(hooks);
  return {
    objects: list.found.map(({ object }) => object),
    origins: list.found.map(({ origin }) => origin),
    stages: list.stages,
  };
}
