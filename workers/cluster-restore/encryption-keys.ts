/** Compares the keys that a backup's objects are encrypted with to those of this node's API server. */
import type { Etcd3 } from 'etcd3';
import { readKeys, type ConfiguredKey } from '../../activities/snapshot/encryption-configuration.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { flagOf, hostPathOf, type StaticPod } from '../../domain/kubeadm/static-pods.ts';
import { encryptionOf } from '../../domain/objects/registry-keys.ts';
import { assertKmsPluginDecrypts, keyDecrypts } from './key-trial.ts';
import { refusal } from './this-node.ts';

export interface UsedKey {
  readonly provider: string;
  /** The name of the key, or of a KMS provider. */
  readonly key: string;
  /** The folder in etcd, such as `secrets`. */
  readonly resource: string;
  /** The stored value of one such object. */
  readonly sample: Buffer;
}

/** An object can have 1.5 MB, and a response 64 MiB. */
const PAGE_SIZE = 32;
/** An API server does not become ready if it cannot list these. */
const VITAL_RESOURCES: ReadonlySet<string> = new Set(['secrets', 'configmaps']);

/** Reads every object, because a rotation leaves objects of one kind with different keys. */
export async function readUsedKeys(
  etcd: Etcd3,
  signal: AbortSignal,
  folder = '/registry',
): Promise<UsedKey[]> {
  const used = new Map<string, UsedKey>();
  const range = { range_end: Buffer.from(`${folder}0`), limit: PAGE_SIZE };
  for (let key = Buffer.from(`${folder}/`); ;) {
    signal.throwIfAborted();
    const { kvs, more } = await etcd.kv.range({ ...range, key }, { deadline: Date.now() + 2 * MINUTE });
    for (const one of kvs) {
      const encryption = encryptionOf(one.value.toString('latin1', 0, 256));
      const found = encryption && { ...encryption, resource: one.key.toString().split('/')[2] ?? '' };
      const id = JSON.stringify(found);
      // The copy lets go of the page.
      if (found && !used.has(id)) used.set(id, { ...found, sample: Buffer.from(one.value) });
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return [...used.values()];
    key = Buffer.concat([last.key, Buffer.alloc(1)]);
  }
}

/** In a stored value, a colon ends the name of the key. */
const asInEtcd = (name: string): string | undefined => Buffer.from(name).toString('latin1').split(':')[0];

const keysNamedBy = ({ provider, key }: UsedKey, present: readonly ConfiguredKey[]): ConfiguredKey[] =>
  present.filter((one) => one.provider === provider && asInEtcd(one.key) === key);

/** The value without `k8s:enc:<provider>:v1:<name>:`. */
const dataOf = ({ sample }: UsedKey, { provider, key }: ConfiguredKey): Buffer =>
  sample.subarray(Buffer.byteLength(`k8s:enc:${provider}:v1:${key}:`));

/** A KMS provider of the right name is not tried. */
export const mayDecrypt = (present: readonly ConfiguredKey[], used: UsedKey): boolean =>
  keysNamedBy(used, present).some(
    (key) => key.provider === 'kms' || keyDecrypts(key.provider, key.secret, dataOf(used, key)),
  );

const textOf = ({ provider, key, resource }: UsedKey, fault: string): string =>
  `the backup has ${resource} that are encrypted with the ${provider} key "${key}", ${fault}`;

const isVital = ({ resource }: UsedKey): boolean => VITAL_RESOURCES.has(resource);

/**
 * Returns warnings.
 *
 * @param acceptsWrongKey for a user who has lost a key, and will delete its objects
 * @throws {ClientError} if the API server could not start
 */
export async function checkEncryptionKeys(
  apiServer: StaticPod | undefined,
  used: readonly UsedKey[],
  acceptsWrongKey = false,
): Promise<string[]> {
  if (apiServer === undefined || used.length === 0) return [];
  const flag = flagOf(apiServer, 'encryption-provider-config');
  const file = flag && (hostPathOf(apiServer, flag) ?? flag);
  let present: ConfiguredKey[];
  try {
    present = file ? await readKeys(file) : [];
  } catch (error) {
    return [`the backup's encryption keys were not compared with this node's: ${reasonOf(error)}`];
  }
  const lack = file ? `which ${file} lacks` : 'but the API server has no --encryption-provider-config';
  const faults = used.flatMap((one) => {
    if (keysNamedBy(one, present).length === 0) return { text: textOf(one, lack), refuses: isVital(one) };
    if (mayDecrypt(present, one)) return [];
    const text = textOf(one, `but ${file} has a different key of that name`);
    return { text, refuses: isVital(one) && !acceptsWrongKey };
  });
  const refusing = faults.filter(({ refuses }) => refuses);
  if (refusing.length > 0)
    throw refusal(
      refusing.map(({ text }) => text).join('; '),
      'that key in the encryption configuration of every control-plane node, or another backup. If the key is lost, add a new key with its name, pass --on-failure keep, and delete the unreadable objects with etcdctl during the restore',
    );
  const ofKms = await Promise.all(used.map((one) => kmsWarnings(apiServer, one, keysNamedBy(one, present))));
  return [...faults.map(({ text }) => `${text}. They will be unreadable`), ...ofKms.flat()];
}

/** This refuses nothing: the plugin may start only with the control plane, and its errors do not tell a wrong key from an outage. */
async function kmsWarnings(
  apiServer: StaticPod,
  used: UsedKey,
  [key]: readonly ConfiguredKey[],
): Promise<string[]> {
  if (key?.provider !== 'kms') return [];
  const socket = key.endpoint.slice('unix://'.length);
  try {
    if (!used.sample.includes('k8s:enc:kms:v2:')) throw new Error('only KMS v2 can be checked');
    await assertKmsPluginDecrypts(hostPathOf(apiServer, socket) ?? socket, dataOf(used, key));
    return [];
  } catch (error) {
    return [
      textOf(used, `and may be unreadable, because its plugin has not decrypted one: ${reasonOf(error)}`),
    ];
  }
}
