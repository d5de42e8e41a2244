/** Lists what a restored backup holds, from its keys alone. */
import type { Etcd3 } from 'etcd3';
import type { BackupContents } from '../../domain/etcd/backup.ts';
import { parseRegistryKey } from '../../domain/objects/registry-keys.ts';
import { keysBelow } from './keys.ts';

const PREFIX = '/registry/';
/** Kinds whose number follows the load or the time of day. */
const TRANSIENT_KINDS = new Set([
  'certificatesigningrequests',
  'ciliumendpoints',
  'ciliumidentities',
  'controllerrevisions',
  'csinodes',
  'endpoints',
  'endpointslices',
  'events',
  'jobs',
  'leases',
  'nodes',
  'pods',
  'replicasets',
  'volumeattachments',
]);
/** The list passes through the workflow's history, whose payloads stay below 32 KiB. */
const MAX_LISTED_CHARACTERS = 12_000;

export async function readBackupContents(etcd: Etcd3, signal: AbortSignal): Promise<BackupContents> {
  const names: string[] = [];
  const counts = new Map<string, number>();
  let [objects, applicationObjects] = [0, 0];
  for await (const key of keysBelow(etcd, PREFIX, signal)) {
    const parsed = parseRegistryKey(key.slice(PREFIX.length));
    if (parsed === undefined || TRANSIENT_KINDS.has(parsed.plural)) continue;
    const { folder, namespace, name } = parsed;
    objects += 1;
    if (folder === 'namespaces') names.push(name);
    if (namespace === undefined) continue;
    counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
    if (!namespace.startsWith('kube-')) applicationObjects += 1;
  }
  let room = MAX_LISTED_CHARACTERS;
  const namespaces = names
    .toSorted((a, b) => (counts.get(b) ?? 0) - (counts.get(a) ?? 0))
    .filter((name) => (room -= name.length + 3) >= 0);
  const unlisted = names.length - namespaces.length;
  return {
    objects,
    applicationObjects,
    namespaces: namespaces.toSorted(),
    ...(unlisted > 0 && { unlisted }),
  };
}
