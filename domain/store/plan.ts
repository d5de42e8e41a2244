/**
 * Plans in the zone store. A plan is written once, and read by the workflows and activities that execute it. Only an update
 * that has waited for its window or approval rewrites its plan: see `domain/plans/zone/replan-update.ts`.
 */
import { sha256Hex } from '../hash.ts';
import { operationFolder } from './operation-text.ts';

export const planKey = (operation: string): string => `${operationFolder(operation)}plan.json`;

/** Returns the name under which a plan's input is stored if it is too long for one Temporal payload. */
export const storedPlanInputName = ({ again = false }: { readonly again?: boolean }): string =>
  again ? 'plan-input-again' : 'plan-input';

/** Returns the zone store key that holds the hash of everything that an operation's plan was computed from. */
export const planSourcesKey = (operation: string): string => `${operationFolder(operation)}plan-grounds.txt`;

/** A path within a plan, such as `['rolls', 17]`. The empty path is the whole plan. */
export type PlanPath = readonly (string | number)[];

/** The JSON text of the value at a path in a plan. */
export function planJsonAtPath(text: string, path: PlanPath): string {
  if (path.length === 0) return text;
  const part = path.reduce<unknown>(
    (whole, name) => (whole as Readonly<Record<string | number, unknown>>)[name],
    JSON.parse(text),
  );
  return JSON.stringify(part);
}

/**
 * Serializes a plan for the zone store. Each `userData` is replaced by a reference, and returned in `texts` by its key.
 */
export function serializePlanSplittingUserData(
  plan: unknown,
  { bucket, operation }: { readonly bucket: string; readonly operation: string },
): { readonly text: string; readonly texts: ReadonlyMap<string, string> } {
  const texts = new Map<string, string>();
  const text = JSON.stringify(plan, (name, value: unknown) => {
    if (name !== 'userData' || typeof value !== 'string') return value;
    const sha256 = sha256Hex(value);
    const key = `${operationFolder(operation)}${sha256}.txt`;
    texts.set(key, value);
    return { bucket, key, sha256 };
  });
  return { text, texts };
}
