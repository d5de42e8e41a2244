/** Reads Helm's hook annotations, for the zone file's charts and for applications. */
import { z } from 'zod';
import type { HelmHook } from './resource-stages.ts';

const annotatedSchema = z.object({
  metadata: z.object({ name: z.string().catch(''), annotations: z.record(z.string(), z.unknown()) }),
});

export interface HookAnnotations {
  readonly name: string;
  readonly events: readonly string[];
  readonly weight: number;
  readonly policies: readonly string[];
}

/** Returns `undefined` for an object that is not a hook. */
export function hookOf(document: unknown): HookAnnotations | undefined {
  const { name = '', annotations = {} } = annotatedSchema.safeParse(document).data?.metadata ?? {};
  if (annotations['helm.sh/hook'] === undefined) return undefined;
  const textOf = (key: string): string => String((annotations[key] as string | number | undefined) ?? '');
  const listOf = (key: string): string[] =>
    textOf(key)
      .toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  const weight = textOf('helm.sh/hook-weight');
  return {
    name,
    events: listOf('helm.sh/hook'),
    weight: /^[-+]?\d+$/.test(weight) ? Number(weight) : 0,
    policies: listOf('helm.sh/hook-delete-policy'),
  };
}

/** Returns the hooks of an event such as `pre-upgrade`, in the order in which Helm runs them. */
export const hooksOfEvent = <Item, T>(
  event: string,
  items: readonly Item[],
  documentOf: (item: Item) => unknown,
  objectsOf: (item: Item) => readonly T[],
): HelmHook<T>[] =>
  items
    .flatMap((item) => {
      const hook = hookOf(documentOf(item));
      return hook?.events.includes(event) ? [{ item, ...hook }] : [];
    })
    .toSorted((a, b) => a.weight - b.weight || Number(a.name > b.name) - Number(a.name < b.name))
    .map(({ item, policies }) => ({
      objects: objectsOf(item),
      deleteBefore: policies.length === 0 || policies.includes('before-hook-creation'),
      deleteAfter: policies.includes('hook-succeeded'),
    }));
