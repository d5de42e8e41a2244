/** The fields outside Secrets into which a chart has copied a looked-up value. No plan or record shows them. */
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { isRecord } from '../unknown-values.ts';
import { mapAt } from './references.ts';
import type { LivePlan } from './release.ts';

/** Lists the paths of those fields, one on each line. It is on the live object too, so a later plan hides the old value. */
export const CONCEALED_ANNOTATION = 'zonewright.dev/concealed';

export function concealedPathsOf(object: KubernetesObject): string[] {
  const paths = mapAt(object, 'metadata.annotations')[CONCEALED_ANNOTATION];
  return typeof paths === 'string' ? paths.split('\n') : [];
}

export const isSensitive = (object: KubernetesObject): boolean =>
  object.kind === 'Secret' || concealedPathsOf(object).length > 0;

/** Copies a value with other leaves. A path names a list's entry by its name, if no other entry has that name. */
export function mapLeaves<T>(value: T, change: (leaf: unknown, path: string) => unknown, path = ''): T {
  const below = (key: string | number): string => (path === '' ? String(key) : `${path}.${key}`);
  if (isRecord(value))
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [key, mapLeaves(item, change, below(key))]),
    ) as T;
  if (!Array.isArray(value)) return change(value, path) as T;
  const names = value.map((item: unknown) => (isRecord(item) ? item['name'] : undefined));
  return value.map((item: unknown, at) => {
    const name = names[at];
    const isUnique = typeof name === 'string' && names.indexOf(name) === names.lastIndexOf(name);
    return mapLeaves(item, change, below(isUnique ? name : at));
  }) as T;
}

export function leavesOf(value: unknown): Map<string, unknown> {
  const leaves = new Map<string, unknown>();
  mapLeaves(value, (leaf, path) => leaves.set(path, leaf));
  return leaves;
}

export function concealedValuesOf(object: KubernetesObject): unknown[] {
  const paths = concealedPathsOf(object);
  const leaves = paths.length === 0 ? undefined : leavesOf(object);
  return paths.flatMap((path) => leaves?.get(path) ?? []);
}

/** Copies versions of an object. Each concealed value of any version becomes a numbered marker, wherever it is. */
export function withoutConcealed<const T extends readonly KubernetesObject[]>(versions: T): T {
  const values = [...new Set(versions.flatMap(concealedValuesOf))];
  if (values.length === 0) return versions;
  return mapLeaves(versions, (leaf) =>
    values.includes(leaf) ? `(hidden value ${values.indexOf(leaf) + 1})` : leaf,
  );
}

/** A shorter value occurs in other texts by chance. */
export const MIN_DISTINCT_LENGTH = 4;

/** Hides the concealed values that a plan's sentences quote, such as an annotation that the routers refuse. */
export function withoutQuotedValues(
  plan: LivePlan,
  bundle: readonly { readonly content: KubernetesObject }[],
): LivePlan {
  const values = bundle
    .flatMap(({ content }) => concealedValuesOf(content).map(String))
    .filter(({ length }) => length >= MIN_DISTINCT_LENGTH)
    .flatMap((value) => [value, JSON.stringify(value).slice(1, -1)]);
  const hide = (text: string): string =>
    values.reduce((rest, value) => rest.replaceAll(value, '(hidden)'), text);
  return {
    ...plan,
    notes: plan.notes.map(hide),
    refusals: plan.refusals.map((one) => ({ ...one, reason: hide(one.reason) })),
    ...(plan.unserved && {
      unserved: plan.unserved.map((one) => ({ ...one, reasons: one.reasons.map(hide) })),
    }),
  };
}
