import { canonicalJson, sha256Hex } from '../../hash.ts';
import { resources, type Kind } from '../../resources/index.ts';
import { roleStep } from '../steps/access-steps.ts';
import { httpsFolder } from '../spec/https.ts';
import { goesAlong, type ManifestEntry, type ZoneManifest } from '../state/manifest.ts';

export interface DestroyStep extends ManifestEntry {
  /** As a person reads it while it runs: "deleting VPC vpc-0a1b2c". */
  readonly summary: string;
}

/** EC2 takes a minute to end one of these, or all of them, and ends them whatever still names them. */
export const SLOW_TO_END: readonly Kind[] = ['instance', 'nat-gateway'];

/**
 * What destroying a zone takes, from its manifest alone: layers, each to be unmade before the next. Machines and NAT gateways go
 * first, any other thing once everything that needed it is gone; what is shared with other zones stays.
 */
export function planDestroy(manifest: ZoneManifest): DestroyStep[][] {
  const shared = new Set(manifest.shared);
  let rest = manifest.made.filter(({ step }) => !shared.has(step));
  const layers: DestroyStep[][] = [];
  while (rest.length > 0) {
    const needed = new Set(rest.flatMap((entry) => neededBy(entry, rest, manifest)));
    const unneeded = rest.filter(({ step }) => !needed.has(step));
    const slow = rest.filter(({ kind }) => SLOW_TO_END.includes(kind));
    // What takes no time keeps nothing waiting.
    const free = [slow, unneeded.filter(goesAlong)].find((some) => some.length > 0) ?? unneeded;
    // Needs that go round cannot come from a plan; the order of making is right then, too.
    const layer = free.length > 0 ? free : rest.slice(-1);
    layers.push(layer.map(withSummary));
    const gone = new Set(layer);
    rest = rest.filter((entry) => !gone.has(entry));
  }
  return layers;
}

/** The next parts to unmake, all of which can go at the same time; none when only such are left as have gone along. */
export const nextToGo = (manifest: ZoneManifest): DestroyStep[] =>
  planDestroy(manifest).find((layer) => !layer.some(goesAlong)) ?? [];

/** Steps that must outlive this one. Of a step that no plan knows, all that were there when it was made. */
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

/** What a person approves when a zone is destroyed: exactly the things that its manifest says were made. */
export const destroyHash = ({ zone, made }: Pick<ZoneManifest, 'zone' | 'made'>): string =>
  sha256Hex(canonicalJson({ destroy: zone, made: made.map(({ step, ref }) => [step, ref?.id ?? null]) }));

/** Where machines write in the zone store: below the id of their role, and borders what they have in common. */
export const machineFolders = (
  zone: string,
  made: readonly Pick<ManifestEntry, 'kind' | 'step' | 'ref'>[],
): string[] =>
  made.flatMap(({ kind, step, ref }) => [
    ...(kind === 'role' && ref !== undefined ? [`machines/${ref.id}:`] : []),
    ...(step === roleStep('border') ? [httpsFolder(zone)] : []),
  ]);
