/** Selects a namespace's objects from a snapshot, as a restore into a cluster without that namespace would. */
import type { ExportedNamespace } from '../../domain/objects/opened-snapshot.ts';
import { isCustomResource, kindOf } from '../../domain/objects/object.ts';
import { FACT_KINDS, TRANSIENT_KINDS } from '../../domain/objects/selection.ts';
import { objectListOf, objectListText } from '../../domain/objects/summary.ts';
import { askingForNewVolume, isRetained, volumeOfClaim } from '../../domain/objects/volumes.ts';
import { createCollectionClient } from '../cloud/kubernetes/collections.ts';
import { readBackupObjects, type Candidate } from '../objects/backup-objects.ts';
import { findUnreadable, type SnapshotReader } from './readability.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { keysOutside } from '../etcd/keys.ts';

export async function exportNamespace(reader: SnapshotReader, namespace: string): Promise<ExportedNamespace> {
  await requireNamespace(reader, namespace);
  const kinds = reader.registry.kinds.filter(
    ({ kind, counts }) =>
      [...FACT_KINDS, 'PersistentVolume'].includes(kind) ||
      (counts.has(namespace) && !TRANSIENT_KINDS.has(kind)),
  );
  // Once an unreadable object is gone from the scratch copy, the others of its kind can be listed.
  const onUnreadable = (key: string) => reader.etcd.delete().key(key).exec();
  const unreadable = await findUnreadable(reader, kinds, { namespace, onUnreadable });
  const api = createCollectionClient(reader.kubernetes, reader.signal);
  const { candidates, skipped } = await readBackupObjects(api, {
    namespace,
    isOtherZone: false,
    isolated: false,
  });
  const kept = candidates.filter(
    ({ original }) => kindOf(original) !== 'PersistentVolume' || isRetained(original),
  );
  const names = new Set(kept.map(({ name }) => name));
  const lostItsVolume = ({ original }: Candidate): boolean => {
    const volume = kindOf(original) === 'PersistentVolumeClaim' ? volumeOfClaim(original) : undefined;
    return volume !== undefined && !names.has(volume);
  };
  const customKinds = new Set(
    kept
      .map(({ type }) => type)
      .filter(isCustomResource)
      .map(kindOf),
  );
  const outside: string[] = [];
  for await (const key of keysOutside(reader.etcd, reader.registry.prefix, reader.signal))
    if (key.includes(`/${namespace}/`)) outside.push(key);
  return {
    objects: kept.map((one) => (lostItsVolume(one) ? askingForNewVolume(one.wanted) : one.wanted)),
    notes: [
      ...[...Map.groupBy(skipped, ({ reason }) => reason)].flatMap(([reason, all]) =>
        note(
          `left out, because ${reason}`,
          all.map(({ name }) => name),
        ),
      ),
      ...note(
        'these claims ask for new, empty volumes, because theirs were not set to Retain',
        kept.filter(lostItsVolume).map(({ name }) => name),
      ),
      ...note(`left out, because they are not below ${reader.registry.prefix}`, outside),
      ...note('the cluster needs the definitions of', [...customKinds]),
    ],
    unreadable,
  };
}

async function requireNamespace({ etcd, registry }: SnapshotReader, namespace: string): Promise<void> {
  const folder = `${registry.prefix}namespaces/`;
  const names = (await etcd.getAll().prefix(folder).keys()).map((key) => key.slice(folder.length));
  if (names.includes(namespace)) return;
  throw new ZonewrightError(
    'InvalidInput',
    `Cannot export namespace "${namespace}": the snapshot has only ${objectListText(objectListOf(names))}`,
  );
}

const note = (text: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [`${text}: ${objectListText(objectListOf(names, 200))}`];
