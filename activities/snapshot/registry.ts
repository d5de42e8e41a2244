/** Counts the Kubernetes objects in a temporary etcd from their keys, which needs no API server and no encryption key. */
import type { Etcd3 } from 'etcd3';
import {
  encryptionOf,
  parseRegistryKey,
  storedKindOf,
  type RegistryKey,
} from '../../domain/objects/registry-keys.ts';
import type { SnapshotSummary } from '../../domain/objects/opened-snapshot.ts';
import { SnapshotRejected } from '../etcd/scratch.ts';
import { countKeysAtRevision } from '../etcd/state.ts';
import { keysBelow, keysOutside } from '../etcd/keys.ts';

export interface StoredKind {
  readonly kind: string;
  /** The first object, and whether it is encrypted. */
  readonly first: RegistryKey & { readonly key: string };
  readonly isEncrypted: boolean;
  /** The number of objects by namespace. */
  readonly counts: Map<string | undefined, number>;
}

export interface Registry {
  /** The API server's `--etcd-prefix`, with a slash at its end. */
  readonly prefix: string;
  readonly revision: string;
  readonly keys: number;
  readonly kinds: readonly StoredKind[];
  readonly otherKeys: SnapshotSummary['otherKeys'];
}

/** Counts the keys outside the prefix by their first folder. */
async function countKeysOutside(
  etcd: Etcd3,
  prefix: string,
  signal: AbortSignal,
): Promise<Registry['otherKeys']> {
  const counts = new Map<string, number>();
  for await (const key of keysOutside(etcd, prefix, signal)) {
    const folder = /^\/?[^/]+\//.exec(key)?.[0] ?? '/';
    counts.set(folder, (counts.get(folder) ?? 0) + 1);
  }
  return [...counts].map(([folder, count]) => ({ prefix: folder, count }));
}

export const readValue = async (etcd: Etcd3, key: string): Promise<string> =>
  (await etcd.get(key).buffer())?.toString('latin1') ?? '';

async function findPrefix(etcd: Etcd3, signal: AbortSignal): Promise<string | undefined> {
  // An etcd for events has no namespaces.
  for (const folder of ['namespaces', 'events'])
    if ((await etcd.getAll().prefix(`/registry/${folder}/`).count()) > 0) return '/registry/';
  for await (const key of keysBelow(etcd, '/', signal)) {
    const prefix = /^(.*\/)namespaces\/kube-system$/.exec(key)?.[1];
    if (prefix !== undefined) return prefix;
  }
  return undefined;
}

/** @throws {SnapshotRejected} if the etcd is not that of a Kubernetes cluster */
export async function readRegistry(etcd: Etcd3, signal: AbortSignal): Promise<Registry> {
  const { revision } = (await etcd.maintenance.status()).header;
  const keys = Number(await countKeysAtRevision(etcd, revision));
  const prefix = await findPrefix(etcd, signal);
  if (prefix === undefined)
    throw new SnapshotRejected(
      `it is an etcd snapshot, but not of a Kubernetes cluster: expected keys such as /registry/namespaces/kube-system among the ${keys} that it has`,
    );
  const kinds = new Map<string, StoredKind>();
  for await (const key of keysBelow(etcd, prefix, signal)) {
    const parsed = parseRegistryKey(key.slice(prefix.length));
    if (parsed === undefined) continue;
    let stored = kinds.get(parsed.folder);
    if (stored === undefined) {
      const value = await readValue(etcd, key);
      const isEncrypted = encryptionOf(value) !== undefined;
      stored = {
        kind: storedKindOf(parsed, value),
        first: { ...parsed, key },
        isEncrypted,
        counts: new Map(),
      };
      kinds.set(parsed.folder, stored);
    }
    stored.counts.set(parsed.namespace, (stored.counts.get(parsed.namespace) ?? 0) + 1);
  }
  return {
    prefix,
    revision,
    keys,
    kinds: [...kinds.values()],
    otherKeys: await countKeysOutside(etcd, prefix, signal),
  };
}

/** The version in kubeadm's ConfigMap, or else that of the first node's kubelet. */
export async function readKubernetesVersion(
  etcd: Etcd3,
  { prefix, kinds }: Registry,
): Promise<string | undefined> {
  const kubeadm = await readValue(etcd, `${prefix}configmaps/kube-system/kubeadm-config`);
  const version = /kubernetesVersion: v(1\.\d+\.\d+)/.exec(kubeadm)?.[1];
  const node = kinds.find(({ kind }) => kind === 'Node');
  if (version !== undefined || node === undefined) return version;
  // In protobuf, `kubeletVersion` is a colon (its tag), a length below 32, and the text.
  return /:[^ -ÿ]v(1\.\d+\.\d+)/.exec(await readValue(etcd, node.first.key))?.[1];
}

/** The cluster's IPv4 range for Services. With another range, the API server would add warning events to them. */
export async function readServiceCidr(etcd: Etcd3, { prefix }: Registry): Promise<string> {
  for (const key of ['servicecidrs/kubernetes', 'ranges/serviceips']) {
    const cidr = /[1-9]\d*(\.\d+){3}\/(1[2-9]|2\d)/.exec(await readValue(etcd, prefix + key))?.[0];
    if (cidr !== undefined) return cidr;
  }
  return '10.96.0.0/12';
}
