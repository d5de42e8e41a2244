import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, constants, type ClientHttp2Stream } from 'node:http2';
import type { Etcd3 } from 'etcd3';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import {
  alarmsOf,
  connectEtcd,
  dialMember,
  lendEtcd,
  waitingFor,
  type EtcdAccess,
} from '../cloud/etcd/client.ts';
import { hashAt, keysAt } from './state.ts';

const NONCE_KEY = '/zonewright/backup';
const DELAY_MS = 2_000;
/** A member that sends nothing for this long while somebody waits for it has hung. */
const STALL_MS = 60_000;

/** A member that a snapshot can be taken from. */
export interface SourceMember {
  readonly access: EtcdAccess;
  readonly client: Etcd3;
  readonly endpoint: string;
  readonly source: SnapshotRecord['source'];
  /** Bytes of its database, which is what a snapshot of it has. */
  readonly dbBytes: number;
}

/** What a snapshot must hold to be of now. */
export type Mark = Pick<SnapshotRecord, 'nonce' | 'revision' | 'alarms'>;

/**
 * Writes something that no snapshot before can hold. An etcd that has an alarm takes no writes and is read all the same:
 * there its latest revision must do.
 */
export const markNow = (access: EtcdAccess): Promise<Mark> =>
  lendEtcd(
    access,
    async (client) => {
      const alarms = await alarmsOf(client);
      if (alarms.length > 0) {
        const { header } = await client.get(NONCE_KEY).exec();
        return { revision: header.revision, alarms };
      }
      const value = `${new Date().toISOString()} ${randomBytes(16).toString('hex')}`;
      const { revision } = (await client.put(NONCE_KEY).value(value)).header;
      return { nonce: { key: NONCE_KEY, value, revision }, revision, alarms: [] };
    },
    waitingFor('etcd', access, DELAY_MS),
  );

/**
 * Lends a member whose revision has reached the mark's: one that is not said to be corrupt, and a follower, where there
 * is one, since the leader has more to do.
 *
 * @throws {NotYet} saying what is wrong with each, when there is none
 */
export async function withMember<T>(
  access: EtcdAccess,
  { revision, alarms }: Mark,
  body: (member: SourceMember) => Promise<T>,
): Promise<T> {
  const looked = await Promise.all(access.endpoints.map((endpoint) => look(access, endpoint, revision)));
  const isCorrupt = ({ source }: SourceMember) => alarms.includes(`CORRUPT on member ${source.memberId}`);
  const rank = (one: SourceMember & Leading) => 2 * Number(isCorrupt(one)) + Number(one.leads);
  const fit = looked.filter((one) => 'client' in one).toSorted((a, b) => rank(a) - rank(b));
  try {
    const [member] = fit;
    if (member) return await body(member);
    const why = looked.map((one) => ('because' in one ? `${one.endpoint}: ${one.because}` : ''));
    throw new NotYet(`waiting for an etcd member: ${why.join('; ')}`, DELAY_MS);
  } finally {
    for (const { client } of fit) client.close();
  }
}

interface Leading {
  readonly leads: boolean;
}
type Looked = (SourceMember & Leading) | { readonly endpoint: string; readonly because: string };

async function look(access: EtcdAccess, endpoint: string, revision: string): Promise<Looked> {
  const said = await dialMember(access, endpoint);
  if (said === undefined) return { endpoint, because: 'it does not answer' };
  if (said.isLearner) return { endpoint, because: 'it is a learner' };
  if (said.leader === undefined) return { endpoint, because: 'it has no leader' };
  const client = connectEtcd(access, [endpoint]);
  try {
    const { header, dbSize, version } = await client.maintenance.status();
    if (BigInt(header.revision) < BigInt(revision))
      throw new Error(`it is at revision ${header.revision}, before ${revision}`);
    const { members } = await client.cluster.memberList({});
    const member = members.find(({ ID }) => ID === said.id)?.name ?? '';
    const source = { member, memberId: said.id, clusterId: header.cluster_id, version };
    return { access, client, endpoint, source, dbBytes: Number(dbSize), leads: said.leader === said.id };
  } catch (error) {
    client.close();
    return { endpoint, because: (error as Error).message };
  }
}

/**
 * What is true of a member whose snapshot has begun, and hence of the snapshot: whatever is compacted later is in it, and
 * what was compacted before can be compacted in a copy as well.
 *
 * @throws {NotYet} when the revision was compacted: another snapshot has a later one
 */
export async function stateAt(
  { client, endpoint }: SourceMember,
  revision: string,
): Promise<Pick<SnapshotRecord, 'keys' | 'hash' | 'lastRevision'>> {
  try {
    const { header } = await client.maintenance.status();
    const [keys, hash] = [await keysAt(client, revision), await hashAt(client, revision)];
    return { lastRevision: header.revision, keys, hash };
  } catch (error) {
    throw new NotYet(`waiting for the hash of ${endpoint}: ${(error as Error).message}`, DELAY_MS);
  }
}

/**
 * The bytes of a snapshot, as fast as they are taken; etcd's own trailer is the end of them. Each piece is valid until the
 * next is asked for.
 */
export async function* snapshotBytes(
  { access, endpoint }: Pick<SourceMember, 'access' | 'endpoint'>,
  signal: AbortSignal,
): AsyncGenerator<Buffer, void> {
  const stalled = new AbortController();
  // Armed only while the member has to speak: whoever takes the bytes may take their time.
  const watch = () =>
    setTimeout(() => stalled.abort(new Error(`it sent nothing for ${STALL_MS / 1000} s`)), STALL_MS);
  let timer = watch();
  try {
    for await (const piece of readSnapshot(access, endpoint, AbortSignal.any([signal, stalled.signal]))) {
      clearTimeout(timer);
      yield piece;
      timer = watch();
    }
  } catch (error) {
    signal.throwIfAborted();
    throw new ZonewrightError(
      'CloudUnavailable',
      `Cannot take a snapshot of ${endpoint}: ${(error as Error).message}`,
      { cause: error },
    );
  } finally {
    clearTimeout(timer);
  }
}

/*
 * etcd's Snapshot call over plain HTTP/2. Some gigabytes arrive in messages of 32 KiB, and a client that makes objects of
 * all that is in a message, or memory for each, takes three times the processor for them.
 */

/** What may be on its way: a member of the same network is never waited for with less. */
const WINDOW_BYTES = 1024 * 1024;
/** One byte that says whether it is compressed, four that say how long the message is. */
const PREFIX_BYTES = 5;

/**
 * Bytes of a snapshot of one member, in pieces whose memory is used again: each is valid until the next is asked for.
 *
 * @throws {Error} what the member says, or the signal's reason
 */
export async function* readSnapshot(
  { caFile, certFile, keyFile }: EtcdAccess,
  endpoint: string,
  signal: AbortSignal,
): AsyncGenerator<Buffer, void> {
  const session = connect(endpoint, {
    ca: readFileSync(caFile),
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
    // Members' certificates bear this name beside their addresses.
    servername: 'localhost',
    settings: { initialWindowSize: WINDOW_BYTES },
  });
  session.once('connect', () => session.setLocalWindowSize(WINDOW_BYTES));
  const call = session.request({
    [constants.HTTP2_HEADER_METHOD]: 'POST',
    [constants.HTTP2_HEADER_PATH]: '/etcdserverpb.Maintenance/Snapshot',
    [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
    [constants.HTTP2_HEADER_TE]: 'trailers',
  });
  // An empty message: the request has no fields.
  call.end(Buffer.alloc(PREFIX_BYTES));
  const status = statusOf(call);
  session.once('error', (error) => call.destroy(error));
  const stop = () => call.destroy(signal.reason as Error);
  signal.addEventListener('abort', stop);
  try {
    for await (const message of messagesOf(call)) yield blobOf(message);
    const problem = await status;
    if (problem !== '') throw new Error(problem);
  } catch (error) {
    // "Premature close" is how a stream says it that was cut off.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_STREAM_PREMATURE_CLOSE') throw error;
    throw new Error(CUT_OFF, { cause: error });
  } finally {
    signal.removeEventListener('abort', stop);
    session.destroy();
  }
}

const CUT_OFF = 'the connection ended before the snapshot did';

/** How the call ended, in words; empty when it is done. */
async function statusOf(call: ClientHttp2Stream): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  const look = (headers: Readonly<Record<string, unknown>>) => {
    const { 'grpc-status': status, 'grpc-message': message = '' } = headers;
    if (status !== undefined) resolve(status === '0' ? '' : decodeURIComponent(String(message)));
  };
  // What is refused at once has no trailers.
  call.on('response', look);
  call.on('trailers', look);
  call.once('close', () => resolve(CUT_OFF));
  return promise;
}

/** The messages of a call, one after the other in the same memory. */
async function* messagesOf(call: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let memory = Buffer.allocUnsafe(64 * 1024);
  let filled = 0;
  let length = PREFIX_BYTES;
  for await (const chunk of call) {
    for (let from = 0; from < chunk.length;) {
      const taken = chunk.copy(memory, filled, from, from + length - filled);
      from += taken;
      filled += taken;
      if (filled < length) continue;
      if (length === PREFIX_BYTES) {
        length += memory.readUInt32BE(1);
        if (length > memory.length) memory = Buffer.concat([memory], length);
      }
      if (filled < length) continue;
      yield memory.subarray(PREFIX_BYTES, length);
      [filled, length] = [0, PREFIX_BYTES];
    }
  }
}

const BLOB_FIELD = 3;

/** The field of a `SnapshotResponse` that holds bytes of the snapshot. */
function blobOf(message: Buffer): Buffer {
  let at = 0;
  const number = (): number => {
    let value = 0;
    for (let place = 1; ; place *= 128) {
      const byte = message[at++] ?? 0;
      value += (byte & 127) * place;
      if (byte < 128) return value;
    }
  };
  while (at < message.length) {
    const tag = number();
    const value = number();
    // Beside numbers there are only fields that begin with their length.
    if ((tag & 7) === 0) continue;
    if (tag >> 3 === BLOB_FIELD) return message.subarray(at, at + value);
    at += value;
  }
  return message.subarray(0, 0);
}
