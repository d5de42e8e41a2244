/** Helpers for reading and deleting the resources that a zone manifest lists. */
import { chunksOf } from '../../domain/pagination.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import type { UndoEntry } from '../runtime/undo.ts';

/**
 * Builds the undo entry that deletes a resource listed in the manifest. If the create call never returned, the entry
 * is marked `unanswered`, because the resource might still appear.
 */
export function undoEntryForManifestResource(
  { kind, owner, plan, ref }: ManifestEntry,
  layer: number,
  zone: string,
): UndoEntry {
  const input = { owner, plan, ...(ref === undefined ? {} : { known: ref }) } as UndoEntry['input'];
  return { kind, input, layer, temporary: false, zone, unanswered: ref === undefined };
}

/** Manifest entries per activity result. Each takes about a kilobyte. */
const BATCH = 20;

/** Reads the manifest entries of the given steps. It reads in batches, since there can be one step per machine. */
export async function readManifestEntries(
  operation: Operation,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  steps: readonly string[],
  summary: string,
): Promise<readonly ManifestEntry[]> {
  const name = { bucket, key: manifestKey(zone) };
  const parts: ManifestEntry[] = [];
  // Sequential, because each activity loads the whole manifest, which can be megabytes.
  for (const batch of chunksOf(steps, BATCH))
    parts.push(...(await operation.read['manifest.parts']({ ...name, steps: batch }, summary)));
  return parts;
}

/** Deletes the certificate signing requests and reports that a machine uploaded to its folder in the zone store. */
export async function deleteMachineFilesFromStore(
  operation: Operation,
  zone: string,
  parts: readonly ManifestEntry[],
): Promise<void> {
  const certificates = parts.find(({ kind }) => kind === 'machine-certificates')?.ref?.id;
  if (certificates === undefined) return;
  const prefixes = [certificates.slice(0, certificates.lastIndexOf('/') + 1)];
  await operation.mutate['store.purge'](
    { zone, prefixes },
    "deleting the machine's files from the zone store",
  );
}
