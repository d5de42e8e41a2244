/** Compares the keys that a backup's objects are encrypted with to those of this node's API server. */
import type { Etcd3 } from 'etcd3';
import { readKeyNames } from '../../activities/snapshot/encryption-configuration.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { flagOf, hostPathOf, type StaticPod } from '../../domain/kubeadm/static-pods.ts';
import { encryptionOf } from '../../domain/objects/registry-keys.ts';
import { refusal } from './this-node.ts';

export interface UsedKey {
  readonly provider: string;
  /** The name of the key, or of a KMS provider. */
  readonly key: string;
  /** The folder in etcd, such as `secrets`. */
  readonly resource: string;
}

/** An object can have 1.5 MB, and a response 64 MiB. */
const PAGE_SIZE = 32;
/** An API server does not become ready if it cannot list these. */
const VITAL_RESOURCES: ReadonlySet<string> = new Set(['secrets', 'configmaps']);

/** Reads every object, because a rotation leaves objects of one kind with different keys. */
export async function readUsedKeys(etcd: Etcd3, signal: AbortSignal): Promise<UsedKey[]> {
  const used = new Map<string, UsedKey>();
  const range = { range_end: Buffer.from('/registry0'), limit: PAGE_SIZE };
  for (let key = Buffer.from('/registry/'); ;) {
    signal.throwIfAborted();
    const { kvs, more } = await etcd.kv.range({ ...range, key }, { deadline: Date.now() + 2 * MINUTE });
    for (const one of kvs) {
      const encryption = encryptionOf(one.value.toString('latin1', 0, 256));
      const found = encryption && { ...encryption, resource: one.key.toString().split('/')[2] ?? '' };
      if (found) used.set(JSON.stringify(found), found);
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return [...used.values()];
    key = Buffer.concat([last.key, Buffer.alloc(1)]);
  }
}

/** In a stored value, a colon ends the name of the key. */
const asInEtcd = (name: string): string | undefined => Buffer.from(name).toString('latin1').split(':')[0];

/** Returns warnings. Compares only the names of the keys. @throws {ClientError} if the API server could not start */
export async function checkEncryptionKeys(
  apiServer: StaticPod | undefined,
  used: readonly UsedKey[],
): Promise<string[]> {
  if (apiServer === undefined || used.length === 0) return [];
  const flag = flagOf(apiServer, 'encryption-provider-config');
  const file = flag && (hostPathOf(apiServer, flag) ?? flag);
  let present: Awaited<ReturnType<typeof readKeyNames>>;
  try {
    present = file ? await readKeyNames(file) : [];
  } catch (error) {
    return [`the backup's encryption keys were not compared with this node's: ${reasonOf(error)}`];
  }
  const missing = used.filter(
    ({ provider, key }) => !present.some((one) => one.provider === provider && asInEtcd(one.key) === key),
  );
  const lack = file ? `which ${file} lacks` : 'but the API server has no --encryption-provider-config';
  const textOf = ({ provider, key, resource }: UsedKey): string =>
    `the backup has ${resource} that are encrypted with the ${provider} key "${key}", ${lack}`;
  const vital = missing.filter(({ resource }) => VITAL_RESOURCES.has(resource));
  if (vital.length > 0)
    throw refusal(
      vital.map(textOf).join('; '),
      'that key in the encryption configuration of every control-plane node, or another backup. If the key is lost, add a new key with its name, and delete the unreadable objects with etcdctl during the restore',
    );
  return missing.map((one) => `${textOf(one)}. They will be unreadable`);
}
