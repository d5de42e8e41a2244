import type { z } from 'zod';
import type { Pod } from '../host/pods.ts';

/** Collects the credentials or secrets that pods request in an annotation, keyed by folder, with their `users` merged. */
export function collectCredentialRequestsOfPods<S extends z.ZodType<{ readonly users: number[] }>>(
  pods: readonly Pod[],
  annotation: string,
  schema: S,
  folderOf: (wanted: z.output<S>) => string,
): ReadonlyMap<string, z.output<S>> {
  const all = new Map<string, z.output<S>>();
  for (const { metadata } of pods) {
    const text = metadata.annotations[annotation];
    const { data } = schema.safeParse(text === undefined ? undefined : tryParseJson(text));
    if (data === undefined) continue;
    const folder = folderOf(data);
    const users = [...new Set([...(all.get(folder)?.users ?? []), ...data.users])];
    all.set(folder, { ...data, users });
  }
  return all;
}

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
