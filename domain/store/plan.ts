/** A plan as the zone store keeps it: made once, read by whoever carries it out. */
import { sha256Hex } from '../hash.ts';
import { operationFolder } from './operation-text.ts';

export const planKey = (operation: string): string => `${operationFolder(operation)}plan.json`;

/** Text from which a plan is made, where it is too long for one payload. */
export const planInput = ({ again = false }: { readonly again?: boolean }): string =>
  again ? 'plan-input-again' : 'plan-input';

/** Hash of all that a plan was made from. */
export const planSourcesKey = (operation: string): string => `${operationFolder(operation)}plan-grounds.txt`;

/** Where a part of a plan stands in it, such as `['rolls', 17]`; nowhere is all of it. */
export type PlanPath = readonly (string | number)[];

/** A part of a plan as text. */
export function partOfPlan(text: string, path: PlanPath): string {
  if (path.length === 0) return text;
  const part = path.reduce<unknown>(
    (whole, name) => (whole as Readonly<Record<string | number, unknown>>)[name],
    JSON.parse(text),
  );
  return JSON.stringify(part);
}

/**
 * A plan's text for the store, in which each user data is replaced by where it lies, and these texts by their keys.
 */
export function splitPlan(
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
