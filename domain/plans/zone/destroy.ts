import { canonicalJson, sha256Hex } from '../../hash.ts';
import { resources, type Kind } from '../../resources/index.ts';
import { iamRoleStep } from '../../zone/steps/access-steps.ts';
import { httpsCertificatesFolder } from '../../zone/spec/https.ts';
import {
  isDeletedImplicitly,
  type ManifestEntry,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { scaledNodesOf } from '../../zone/layout/pools.ts';

export interface DestroyStep extends ManifestEntry {
  /** Progress text, e.g. "deleting VPC vpc-0a1b2c". */
  readonly summary: string;
}

/**
 * Resource kinds that are deleted first and in parallel. They take about a minute to delete, and AWS allows deleting
 * them while other resources still refer to them.
 */
export const SLOW_TO_DELETE_KINDS: readonly Kind[] = ['instance', 'nat-gateway'];

/**
 * Plans the destruction of a zone from its manifest, as layers that are deleted in order. Instances and NAT gateways
 * come first. Any other resource is deleted after everything that depends on it. Resources shared with other zones are
 * kept.
 */
export function planDestroy(manifest: ZoneManifest): DestroyStep[][] {
  const shared = new Set(manifest.shared);
  let rest = manifest.made.filter(({ step }) => !shared.has(step));
  const layers: DestroyStep[][] = [];
  while (rest.length > 0) {
    const needed = new Set(rest.flatMap((entry) => neededBy(entry, rest, manifest)));
    const unneeded = rest.filter(({ step }) => !needed.has(step));
    const slow = rest.filter(({ kind }) => SLOW_TO_DELETE_KINDS.includes(kind));
    // Next come resources that are deleted implicitly with their parent, so that they do not delay the parent.
    const free = [slow, unneeded.filter(isDeletedImplicitly)].find((some) => some.length > 0) ?? unneeded;
    // A plan cannot produce a dependency cycle. If there is one anyway, delete in reverse order of creation.
    const layer = free.length > 0 ? free : rest.slice(-1);
    layers.push(layer.map(withSummary));
    const gone = new Set(layer);
    rest = rest.filter((entry) => !gone.has(entry));
  }
  return layers;
}

/** Returns the next resources to delete, in parallel. Empty if all that remain are deleted implicitly with a parent. */
export const nextResourcesToDelete = (manifest: ZoneManifest): DestroyStep[] =>
  planDestroy(manifest).find((layer) => !layer.some(isDeletedImplicitly)) ?? [];

/** Returns the ids of the steps that an entry depends on. If the manifest does not say, returns all earlier steps. */
const neededBy = (
  entry: ManifestEntry,
  rest: readonly ManifestEntry[],
  { needs }: ZoneManifest,
): readonly string[] =>
  Object.hasOwn(needs, entry.step)
    ? (needs[entry.step] ?? [])
    : rest.slice(0, rest.indexOf(entry)).map(({ step }) => step);

const withSummary = (entry: ManifestEntry): DestroyStep => ({
  ...entry,
  summary: `deleting ${resources[entry.kind].noun} ${entry.ref?.id ?? `of step ${entry.step}, if there is one`}`,
});

/**
 * The hash that a user approves to destroy a zone. It covers the resources in the manifest, but of the nodes of pools that
 * scale only the data volumes: a zone that has lost its traffic shrinks while its destruction waits for the approval.
 */
export function hashOfDestroyPlan(manifest: ZoneManifest): string {
  const scaled = new Set(scaledNodesOf(manifest));
  const made = manifest.made
    .filter(({ step, kind }) => kind === 'data-volume' || !scaled.has(step.split('/')[1] ?? ''))
    .map(({ step, ref }) => [step, ref?.id ?? null]);
  return sha256Hex(canonicalJson({ destroy: manifest.zone, made }));
}

/** The zone store prefixes that machines write to: one per IAM role, and the borders' shared HTTPS folder. */
export const storePrefixesWrittenByMachines = (
  zone: string,
  made: readonly Pick<ManifestEntry, 'kind' | 'step' | 'ref'>[],
): string[] =>
  made.flatMap(({ kind, step, ref }) => [
    ...(kind === 'role' && ref !== undefined ? [`machines/${ref.id}:`] : []),
    ...(step === iamRoleStep('border') ? [httpsCertificatesFolder(zone)] : []),
  ]);
