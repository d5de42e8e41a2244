/** The order in which one entry of `resources` is applied, waited for and cleaned up: that of `kubectl apply` or `helm install`. */
import type { KubernetesObject } from './initial-resources.ts';
import { definedApis, isCrd } from './apis.ts';
import { becomesReady, runsToCompletion } from './readiness.ts';

export interface Hook<T> {
  /** Has several objects if the hook is a `List`. */
  readonly objects: readonly T[];
  readonly deleteBefore: boolean;
  readonly deleteAfter: boolean;
}

/** Plain manifests have only `objects`. */
export interface Installation<T> {
  /** A chart's `crds/`. */
  readonly definitions?: readonly T[];
  readonly preInstall?: readonly Hook<T>[];
  readonly objects: readonly T[];
  readonly postInstall?: readonly Hook<T>[];
}

/** One idempotent activity followed by one wait. The numbers are indices into the document's objects. */
export interface Stage {
  /** `create` leaves an existing object as it is. `delete` returns when the objects are gone. */
  readonly action: 'apply' | 'create' | 'delete';
  readonly objects: readonly number[];
  /** Must be ready before the next stage. */
  readonly awaited: readonly number[];
}

/** The stored form of a rendered entry. 0.2.0 wrote only the first two fields. */
export interface RenderedDocument {
  /** The default for objects that set no namespace. */
  readonly namespace: string;
  /** In the order in which they are applied. */
  readonly objects: readonly KubernetesObject[];
  /** The file of each object. */
  readonly origins?: readonly string[];
  readonly stages?: readonly Stage[];
  /** The positions of placeholders (`resource-secrets.ts`). The entry's name gives entries that differ only in secrets different digests. */
  readonly sealed?: { readonly entry: string; readonly objects: readonly number[] };
}

export type StagedDocument = Required<Omit<RenderedDocument, 'sealed'>>;

interface SourcedObject {
  readonly object: KubernetesObject;
  readonly origin: string;
}

/** The origin of the namespace that an entry names and no manifest creates. */
export const IMPLIED_ORIGIN = 'the zone file';

/** The number of requests that fit into one activity attempt. */
const STAGE_OBJECTS = 100;

const isNamespace = ({ apiVersion, kind }: KubernetesObject): boolean =>
  apiVersion === 'v1' && kind === 'Namespace';

/** What an object provides to other objects: a namespace, or the APIs of a CRD. */
export const providedBy = (object: KubernetesObject): string[] =>
  isNamespace(object) ? [`namespace ${object.metadata.name}`] : definedApis(object);

const neededBy = (object: KubernetesObject, namespace: string): string[] =>
  isNamespace(object) || isCrd(object)
    ? []
    : [`namespace ${object.metadata.namespace ?? namespace}`, `${object.apiVersion}/${object.kind}`];

/** Keeps the order, except that a namespace or definition moves ahead of the first object that needs it, where kubectl would fail. */
function inOrder(all: readonly SourcedObject[], namespace: string): SourcedObject[] {
  const providers = new Map(
    all.toReversed().flatMap((found) => providedBy(found.object).map((what) => [what, found] as const)),
  );
  const needed = ({ object }: SourcedObject): SourcedObject[] =>
    neededBy(object, namespace).flatMap((what) => providers.get(what) ?? []);
  return [...new Set(all.flatMap((found) => [...needed(found), found]))];
}

class StageList {
  readonly found: SourcedObject[] = [];
  readonly stages: { readonly action: Stage['action']; objects: number[]; awaited: number[] }[] = [];

  /** Appends objects and returns their indices. */
  add(all: readonly SourcedObject[]): number[] {
    return all.map((one) => this.found.push(one) - 1);
  }

  select(positions: readonly number[], test: (object: KubernetesObject) => boolean): number[] {
    return positions.filter((at) => test((this.found[at] as SourcedObject).object));
  }

  run(action: Stage['action'], positions: readonly number[]): void {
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

  /** Runs hooks one after another. When all have succeeded, deletes those with `deleteAfter` in reverse order. */
  hooks(hooks: readonly Hook<SourcedObject>[]): void {
    const placed = hooks.map((hook) => ({ ...hook, positions: this.add(hook.objects) }));
    // Helm never deletes a CRD. A namespace may contain objects of earlier entries.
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

/** @param existing the namespaces and APIs that the cluster will already have, in the format of `providedBy` */
export function planStages(
  { definitions = [], preInstall = [], objects, postInstall = [] }: Installation<SourcedObject>,
  namespace: string,
  existing: ReadonlySet<string>,
): StagedDocument {
  const list = new StageList();
  const early = list.add(definitions);
  list.run('apply', early);
  const own = `namespace ${namespace}`;
  const createsOwnNamespace =
    preInstall.length === 0 && objects.some(({ object }) => providedBy(object)[0] === own);
  if (
    !existing.has(own) &&
    !createsOwnNamespace &&
    !/^(default|kube-(system|public|node-lease))$/.test(namespace)
  ) {
    const object = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } };
    list.run('create', list.add([{ object, origin: IMPLIED_ORIGIN }]));
  }
  list.hooks(preInstall);
  const ordinary = list.add(inOrder(objects, namespace));
  list.run('apply', ordinary);
  // As without Helm's --wait: some workloads become ready only after a post-install hook.
  list.hooks(postInstall);
  list.wait(list.select([...early, ...ordinary], becomesReady));
  return {
    namespace,
    objects: list.found.map(({ object }) => object),
    origins: list.found.map(({ origin }) => origin),
    stages: list.stages,
  };
}
