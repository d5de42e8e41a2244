/** Finds with dry runs which fields of a change the API server refuses. No list of immutable fields could cover webhooks and quotas. */
import { differingParts, goesBackAsWhole, type FieldPath } from '../../domain/applications/way-back.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import { withoutContent } from '../cloud/kubernetes/objects-api.ts';

/** The status 403 also comes from a role binding, a quota or an admission plugin that is not ready yet. */
const PASSING = /cannot \w+ resource|status unknown for quota|not yet ready to handle|failed calling webhook/;

/** True if the same request would be refused again. A webhook chooses the status of its refusal. */
export function isRefusal(error: unknown): boolean {
  const status = httpStatusOfKubernetesError(error);
  if (status === undefined || PASSING.test(reasonOf(error))) return false;
  return [400, 403, 413, 422].includes(status) || /denied the request/.test(reasonOf(error));
}

/** Returns why the API server refuses a request, or `undefined` if it succeeds. Throws any other error. */
export async function refusalOf(kind: string, request: Promise<unknown>): Promise<string | undefined> {
  try {
    await request;
    return undefined;
  } catch (error) {
    const shown = kind === 'Secret' ? withoutContent(error) : error;
    if (isRefusal(error)) return reasonOf(shown);
    throw shown;
  }
}

export interface RefusedChange {
  readonly live: KubernetesObject;
  readonly wanted: KubernetesObject;
  /** Tries `wanted` with the live values at these paths. */
  readonly accepts: (kept: readonly FieldPath[]) => Promise<boolean>;
  readonly isWhole?: (path: FieldPath) => boolean;
}

/**
 * Returns the fields that must keep their live values, none of which could go back as well. Returns `undefined` if the API
 * server refuses even the unchanged object.
 */
export async function findRefusedFields(change: RefusedChange): Promise<FieldPath[] | undefined> {
  const { live, wanted, accepts } = change;
  const parts = differingParts(live, wanted, []);
  if (!(await accepts(parts))) return undefined;
  let kept = await narrow(change, parts, []);
  // A field can depend on one that was tried after it.
  for (let count = Infinity; kept.length > 1 && kept.length < count;) {
    count = kept.length;
    kept = await narrow(change, kept, []);
  }
  return kept;
}

/** Narrows `paths`, which are accepted together with `others`. */
async function narrow(
  change: RefusedChange,
  paths: readonly FieldPath[],
  others: readonly FieldPath[],
): Promise<FieldPath[]> {
  const { live, wanted, accepts, isWhole = goesBackAsWhole } = change;
  if (await accepts(others)) return [];
  const [only] = paths;
  if (only && paths.length === 1) {
    const parts = isWhole(only) ? [] : differingParts(live, wanted, only);
    const isSplit = parts.length > 0 && (await accepts([...others, ...parts]));
    return isSplit ? narrow(change, parts, others) : [only];
  }
  // Fields that can only change together, such as a Service's type and its node ports, pass if one other field is to blame.
  for (const path of paths) if (await accepts([...others, path])) return narrow(change, [path], others);
  const kept: FieldPath[] = [];
  for (const [at, path] of paths.entries())
    kept.push(...(await narrow(change, [path], [...others, ...kept, ...paths.slice(at + 1)])));
  return kept;
}
