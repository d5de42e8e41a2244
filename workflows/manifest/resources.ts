/** Parts of a zone, as its manifest lists them, on their way out. */
import { batchesOf } from '../../domain/batches.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import type { UndoEntry } from '../runtime/undo.ts';

/** How to unmake a part. Of one that was only begun, what was asked for may still appear. */
export function undoOfPart(
  { kind, owner, plan, ref }: ManifestEntry,
  layer: number,
  zone: string,
): UndoEntry {
  const input = { owner, plan, ...(ref === undefined ? {} : { known: ref }) } as UndoEntry['input'];
  return { kind, input, layer, temporary: false, zone, unanswered: ref === undefined };
}

/** Parts that one answer holds: each takes about a kilobyte. */
const BATCH = 20;

/** Those of these steps, of which there may be as many as a zone has machines. */
export async function partsOfSteps(
  operation: Operation,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  steps: readonly string[],
  summary: string,
): Promise<readonly ManifestEntry[]> {
  const name = { bucket, key: manifestKey(zone) };
  const parts: ManifestEntry[] = [];
  // One after the other: each reads all of a manifest that may have megabytes.
  for (const some of batchesOf(steps, BATCH))
    parts.push(...(await operation.look('manifest.parts', { ...name, steps: some }, summary)));
  return parts;
}

/** Deletes the requests and reports that a machine wrote: they lie beside its certificates. */
export async function purgeEvidence(
  operation: Operation,
  zone: string,
  parts: readonly ManifestEntry[],
): Promise<void> {
  const certificates = parts.find(({ kind }) => kind === 'machine-certificates')?.ref?.id;
  if (certificates === undefined) return;
  const prefixes = [certificates.slice(0, certificates.lastIndexOf('/') + 1)];
  await operation.act('store.purge', { zone, prefixes }, 'deleting what it wrote');
}
