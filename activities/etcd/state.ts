import { createHash } from 'node:crypto';
import { Etcd3, type IHashKVResponse } from 'etcd3';

const DEADLINE_MS = 10_000;

/** Connects to a temporary etcd over its private Unix socket. */
export const connectEtcdSocket = (path: string): Etcd3 =>
  new Etcd3({
    hosts: `unix:${path}`,
    grpcOptions: { 'grpc.default_authority': 'localhost', 'grpc.max_receive_message_length': 64 * 2 ** 20 },
    defaultCallOptions: () => ({ deadline: Date.now() + DEADLINE_MS }),
  });

/** Assumed read speed of a slow disk that is also busy with the snapshot. */
const BYTES_PER_MS = 10_000;

/** Timeout in milliseconds for etcd to read a whole database of this size. */
export const fullReadTimeoutMs = (bytes: number): number => 120_000 + bytes / BYTES_PER_MS;

const fullReadDeadline = async (client: Etcd3) => ({
  deadline: Date.now() + fullReadTimeoutMs(Number((await client.maintenance.status()).dbSize)),
});

/**
 * Returns the hash of all keys up to a revision.
 *
 * @throws {Error} a gRPC error if the revision has been compacted or is in the future
 */
export async function hashAtRevision(client: Etcd3, revision: string) {
  // etcd3 calls `hashKV`, but the method generated from the proto file is named `HashKV`, so call it directly.
  const { client: pool } = client.maintenance as unknown as {
    client: { exec(service: string, method: string, input: object, options: object): Promise<unknown> };
  };
  const options = await fullReadDeadline(client);
  const hashAt = (at: string) =>
    pool.exec('Maintenance', 'HashKV', { revision: at }, options) as Promise<IHashKVResponse>;
  // Old etcd versions refuse to hash at the compaction revision, and new versions return a hash from before the compaction.
  // If etcd is idle, revision 0 means the same revision and has neither problem.
  const current = (await isCompactedUpTo(client, revision)) ? await hashAt('0') : undefined;
  const answer = current?.header.revision === revision ? current : await hashAt(revision);
  return { hash: String(answer.hash), compactRevision: answer.compact_revision };
}

const isCompactedUpTo = (client: Etcd3, revision: string): Promise<boolean> =>
  client.kv
    .range({ key: Buffer.from('/'), revision: String(BigInt(revision) - 1n), serializable: true })
    .then(
      () => false,
      (error: Error) => error.message.includes('compacted'),
    );

/** Counts the keys at a revision. */
export async function countKeysAtRevision(client: Etcd3, revision: string): Promise<string> {
  const everything = Buffer.from([0]);
  const range = { key: everything, range_end: everything, count_only: true, revision, serializable: true };
  return (await client.kv.range(range, await fullReadDeadline(client))).count;
}

/** The keys at which sampling starts. Leases change every few seconds, which ties the sample to its moment. */
const SAMPLED_FROM = [
  '\0',
  ...['configmaps', 'deployments', 'leases', 'namespaces', 'secrets'].map((kind) => `/registry/${kind}/`),
];
const KEYS_PER_PLACE = 8;

/** Returns the SHA-256 of a few dozen keys, their values and their revisions. */
export async function sampleAtRevision(client: Etcd3, revision: string): Promise<string> {
  const hash = createHash('sha256');
  for (const from of SAMPLED_FROM) {
    const range = { key: Buffer.from(from), range_end: Buffer.from([0]), limit: KEYS_PER_PLACE };
    const { kvs } = await client.kv.range({ ...range, revision, serializable: true });
    for (const { key, value, mod_revision } of kvs) hash.update(key).update(mod_revision).update(value);
  }
  return hash.digest('hex');
}

/** A snapshot contains its source's alarms. They make etcd read-only, and an API server exits if it cannot write. */
export async function clearAlarms(etcd: Etcd3): Promise<void> {
  const { alarms } = await etcd.maintenance.alarm({ action: 'Get' });
  for (const { alarm, memberID } of alarms)
    await etcd.maintenance.alarm({ action: 'Deactivate', alarm, memberID });
}
