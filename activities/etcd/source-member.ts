/** Chooses the etcd member that a snapshot is taken from, and reads what the snapshot must contain. */
import { randomBytes } from 'node:crypto';
import type { Etcd3 } from 'etcd3';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { HASH_NOT_TAKEN, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import {
  listEtcdAlarms,
  connectEtcd,
  getMemberStatus,
  withEtcdVoters,
  toRetryableEtcdError,
  type EtcdAccess,
  getMemberStatuses,
} from '../cloud/etcd/client.ts';
import { hashAtRevision, countKeysAtRevision, sampleAtRevision } from './state.ts';
import { assertEtcdUsable } from '../../connections/backups/etcd-check.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import {
  KUBE_SYSTEM_KEY,
  otherClusterRemedy,
  uidOfStoredNamespace,
  whyOtherCluster,
  type ExpectedCluster,
} from '../../domain/etcd/identity.ts';

const NONCE_KEY = '/zonewright/backup';
const DELAY_MS = 2_000;
/** How long a backup waits for an election before it takes a snapshot without a quorum. */
const ELECTION_MS = 10_000;
/**
 * A member applies no write while it hashes its database, and the API server that uses it waits as long. Above this
 * size, which takes about a tenth of a second, a backup compares a sample instead.
 */
const MAX_HASHED_BYTES = 128 * 2 ** 20;

/** A member that a snapshot can be taken from. */
export interface SnapshotSourceMember {
  readonly access: EtcdAccess;
  readonly client: Etcd3;
  readonly endpoint: string;
  readonly source: SnapshotRecord['source'];
  /** Size of the member's database, which is also the size of its snapshot. */
  readonly dbBytes: number;
}

/** The nonce and revision that a snapshot must contain, which show that it was taken after the backup started. */
export type SnapshotMarker = Pick<SnapshotRecord, 'nonce' | 'revision' | 'alarms' | 'readOnly' | 'caveats'>;

const NO_QUORUM = 'etcd had no quorum, so the snapshot may lack the last writes';

/** The client URLs that the members advertise. */
export async function listMemberEndpoints(client: Etcd3): Promise<string[]> {
  const { members } = await client.cluster.memberList({});
  return members
    .flatMap(({ clientURLs }) => clientURLs)
    .filter((url) => /^https:\/\/[^/@]+:\d+$/.test(url) && URL.canParse(url))
    .toSorted();
}

/** Asks the endpoints for the members of their cluster. Returns `undefined` if none answers. */
export async function findMemberEndpoints(access: EtcdAccess): Promise<string[] | undefined> {
  const ask = async (endpoint: string): Promise<string[]> => {
    if ((await getMemberStatus(access, endpoint)) === undefined) throw new Error('it does not respond');
    const client = connectEtcd(access, [endpoint]);
    return listMemberEndpoints(client).finally(() => client.close());
  };
  return Promise.any(access.endpoints.map(ask)).catch(() => undefined);
}

/** Marks the moment that the snapshot must contain. Without a quorum, that is the last revision that any member has. */
export async function markSnapshot(access: EtcdAccess, readOnly: boolean): Promise<SnapshotMarker> {
  try {
    return await (readOnly ? readSnapshotMarker(access) : writeSnapshotMarker(access));
  } catch (error) {
    if (!(error instanceof NotYet) || activityAgeMs() < ELECTION_MS) throw error;
    const statuses = await getMemberStatuses(access);
    if (statuses.length === 0 || statuses.some(({ leader }) => leader !== undefined)) throw error;
    const [revision = '0'] = statuses.map((one) => one.revision).toSorted((a, b) => Number(b) - Number(a));
    return { revision, alarms: [], readOnly: true, caveats: [NO_QUORUM] };
  }
}

/** Takes the marker from a linearizable read, whose revision includes every write that etcd has acknowledged. */
async function readSnapshotMarker(access: EtcdAccess): Promise<SnapshotMarker> {
  const read = async (client: Etcd3): Promise<SnapshotMarker> => {
    const [alarms, { header }] = await Promise.all([listEtcdAlarms(client), client.get(NONCE_KEY).exec()]);
    return { revision: header.revision, alarms, readOnly: true };
  };
  try {
    return await withEtcdVoters(access, read, toRetryableEtcdError('etcd', access, DELAY_MS));
  } catch (error) {
    // Waiting does not help if the cause is an expired certificate.
    await assertEtcdUsable(access);
    throw error;
  }
}

/**
 * Writes a nonce that no earlier snapshot can contain. An etcd with an active alarm is read-only;
 * in that case its current revision serves as the marker.
 */
const writeSnapshotMarker = (access: EtcdAccess): Promise<SnapshotMarker> =>
  withEtcdVoters(
    access,
    async (client) => {
      const alarms = await listEtcdAlarms(client);
      if (alarms.length > 0) {
        const { header } = await client.get(NONCE_KEY).exec();
        return { revision: header.revision, alarms };
      }
      const value = `${new Date().toISOString()} ${randomBytes(16).toString('hex')}`;
      const { revision } = (await client.put(NONCE_KEY).value(value)).header;
      return { nonce: { key: NONCE_KEY, value, revision }, revision, alarms: [] };
    },
    toRetryableEtcdError('etcd', access, DELAY_MS),
  );

/**
 * Runs `body` with a member that has reached the marker's revision. Prefers members without a CORRUPT alarm,
 * then followers, because the leader is busier.
 *
 * @throws {NotYet} if no member qualifies, with the reason for each
 */
export async function withEtcdMemberForSnapshot<T>(
  access: EtcdAccess,
  mark: SnapshotMarker,
  body: (member: SnapshotSourceMember) => Promise<T>,
): Promise<T> {
  const candidates = await Promise.all(access.endpoints.map((endpoint) => inspect(access, endpoint, mark)));
  const isCorrupt = ({ source }: SnapshotSourceMember) =>
    mark.alarms.includes(`CORRUPT on member ${source.memberId}`);
  const rank = (one: SnapshotSourceMember & Leading) => 2 * Number(isCorrupt(one)) + Number(one.leads);
  const fit = candidates.filter((one) => 'client' in one).toSorted((a, b) => rank(a) - rank(b));
  try {
    const [member] = fit;
    if (member) return await body(member);
    const why = candidates.map((one) => ('because' in one ? `${one.endpoint}: ${one.because}` : ''));
    throw new NotYet(`waiting for an etcd member: ${why.join('; ')}`, DELAY_MS);
  } finally {
    for (const { client } of fit) client.close();
  }
}

interface Leading {
  readonly leads: boolean;
}
type Candidate = (SnapshotSourceMember & Leading) | { readonly endpoint: string; readonly because: string };

async function inspect(
  access: EtcdAccess,
  endpoint: string,
  { revision, caveats }: SnapshotMarker,
): Promise<Candidate> {
  const status = await getMemberStatus(access, endpoint);
  if (status === undefined) return { endpoint, because: 'it does not respond' };
  if (status.isLearner) return { endpoint, because: 'it is a learner' };
  if (status.leader === undefined && !caveats?.includes(NO_QUORUM))
    return { endpoint, because: 'it has no leader' };
  const client = connectEtcd(access, [endpoint]);
  try {
    const { header, dbSize, version } = await client.maintenance.status();
    if (BigInt(header.revision) < BigInt(revision))
      throw new Error(`it is at etcd revision ${header.revision}, expected at least ${revision}`);
    const { members } = await client.cluster.memberList({});
    const member = members.find(({ ID }) => ID === status.id)?.name ?? '';
    const source = { member, memberId: status.id, clusterId: header.cluster_id, version };
    return { access, client, endpoint, source, dbBytes: Number(dbSize), leads: status.leader === status.id };
  } catch (error) {
    client.close();
    return { endpoint, because: (error as Error).message };
  }
}

/**
 * Reads the key count and hash at `revision` from a member that has started streaming its snapshot. A restored copy of
 * the snapshot must yield the same values: later compactions do not affect it, and earlier ones can be repeated on it.
 *
 * @throws {NotYet} if the revision has been compacted; the next attempt uses a later one
 */
export async function readEtcdKeyCountAndHash(
  { client, endpoint, dbBytes }: SnapshotSourceMember,
  revision: string,
): Promise<Pick<SnapshotRecord, 'keys' | 'hash' | 'sample' | 'lastRevision' | 'raftIndex'>> {
  try {
    const { header, raftIndex } = await client.maintenance.status();
    const state = {
      lastRevision: header.revision,
      raftIndex,
      keys: await countKeysAtRevision(client, revision),
    };
    return dbBytes > MAX_HASHED_BYTES
      ? { ...state, hash: HASH_NOT_TAKEN, sample: await sampleAtRevision(client, revision) }
      : { ...state, hash: await hashAtRevision(client, revision) };
  } catch (error) {
    throw new NotYet(
      `waiting for the key-value hash of etcd member ${endpoint}: ${(error as Error).message}`,
      DELAY_MS,
    );
  }
}

/**
 * Checks that the member holds the expected cluster, and returns that cluster's UID.
 *
 * @param accepts report another cluster as a caveat
 * @throws {ZonewrightError} `Conflict` otherwise
 */
export async function identifyCluster(
  { client, endpoint }: SnapshotSourceMember,
  expected: ExpectedCluster | undefined,
  accepts: boolean,
): Promise<{ readonly clusterUid: string | undefined; readonly caveat: string | undefined }> {
  const { kvs } = await client.kv
    .range({ key: Buffer.from(KUBE_SYSTEM_KEY), serializable: true })
    .catch((error: Error) => {
      throw new NotYet(`waiting for etcd member ${endpoint}: ${error.message}`, DELAY_MS);
    });
  const kubeSystem = kvs[0]?.value.toString('latin1');
  const caveat = expected && whyOtherCluster(expected, kubeSystem);
  if (expected === undefined || caveat === undefined || accepts)
    return { clusterUid: kubeSystem && uidOfStoredNamespace(kubeSystem), caveat };
  throw new ZonewrightError(
    'Conflict',
    `Cannot back up "${expected.name}": ${caveat}\nNo backup was deleted; ${otherClusterRemedy(expected.name)}`,
  );
}
