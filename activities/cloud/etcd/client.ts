import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  InterceptingCall,
  status,
  type Interceptor,
  Channel,
  credentials,
  type ChannelOptions,
} from '@grpc/grpc-js';
import { Etcd3, type IAlarmRequest, type ITxnRequest } from 'etcd3';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import type { EtcdCluster } from '../../../domain/etcd/clusters.ts';
import { assertMayMutate } from '../mutation-guard.ts';
import { etcdIdentityCheck } from '../../../connections/backups/etcd-check.ts';
import { acceptsConnections, addressOfEndpoint } from '../../../connections/tcp.ts';

/** Connection settings for one of a zone's etcd clusters. The Temporal worker uses its machine's certificate. */
export interface EtcdAccess {
  /** `https://<address>:2379` for every possible member. Endpoints that do not respond are skipped. */
  readonly endpoints: readonly string[];
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** Returns a cluster's connection settings. @throws {ZonewrightError} `InvalidInput` if the zone has no such cluster */
export type EtcdAccessLookup = (cluster: EtcdCluster) => EtcdAccess;

export const etcdAccessLookup =
  (clusters: Readonly<Partial<Record<EtcdCluster, EtcdAccess>>>): EtcdAccessLookup =>
  (cluster) => {
    const access = clusters[cluster];
    if (access) return access;
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot reach etcd "${cluster}": this zone has no such etcd cluster`,
    );
  };

/** The status that an etcd member reports. */
export interface MemberStatus {
  readonly endpoint: string;
  readonly id: string;
  readonly isLearner: boolean;
  /** Id of the leader; undefined if the member knows no leader. */
  readonly leader: string | undefined;
  readonly errors: readonly string[];
  readonly revision: string;
}

const DEADLINE_MS = 10_000;
/** Connect timeout for members that may be down. Machines in the same VPC respond within milliseconds. */
const DIAL_MS = 1_000;
const STATUS_MS = 3_000;
/** How long to wait for other members after the first responds. Healthy members respond within milliseconds. */
const GRACE_MS = 100;

/** Creates an etcd client, which the caller must close. Rereads the certificate files, so renewal needs no restart. */
export function connectEtcd(
  { caFile, certFile, keyFile }: EtcdAccess,
  endpoints: readonly string[],
  deadlineMs = DEADLINE_MS,
): Etcd3 {
  const rootCertificate = readFileSync(caFile);
  const certChain = readFileSync(certFile);
  const privateKey = readFileSync(keyFile);
  return new Etcd3({
    hosts: [...endpoints],
    credentials: { rootCertificate, certChain, privateKey },
    grpcOptions: {
      'grpc.enable_http_proxy': 0,
      // TLS does not allow an IP address as the server name.
      'grpc.ssl_target_name_override': 'localhost',
      // etcd3 has no option for verifying a member's certificate.
      channelFactoryOverride: (address: string, _credentials: unknown, options: ChannelOptions) => {
        const verify = { checkServerIdentity: etcdIdentityCheck(`https://${address}`) };
        return new Channel(
          address,
          credentials.createSsl(rootCertificate, privateKey, certChain, verify),
          options,
        );
      },
      // Measuring the services' etcd usage reads many keys at once. The default limit is 4 MiB.
      'grpc.max_receive_message_length': 64 * 2 ** 20,
    },
    dialTimeout: Math.min(5_000, deadlineMs),
    defaultCallOptions: ({ service, method }) => ({
      // Watches have no deadline: they can be idle indefinitely.
      ...(service === 'Watch' ? {} : { deadline: Date.now() + deadlineMs }),
      ...mutationCheckOptions(service, method),
    }),
  });
}

/** Lists active alarms, e.g. `NOSPACE on member 123`. While any alarm is active, etcd is read-only. */
export async function listEtcdAlarms(client: Etcd3): Promise<string[]> {
  const { alarms } = await client.maintenance.alarm({ action: 'Get' });
  return alarms.map(({ alarm, memberID }) => `${String(alarm).toUpperCase()} on member ${memberID}`);
}

/** Returns one member's status, or `undefined` if it does not respond in time. */
export async function getMemberStatus(
  access: EtcdAccess,
  endpoint: string,
): Promise<MemberStatus | undefined> {
  // A gRPC call would keep redialing a dead endpoint.
  if (!(await acceptsConnections(addressOfEndpoint(endpoint), DIAL_MS))) return undefined;
  const client = connectEtcd(access, [endpoint], STATUS_MS);
  try {
    const { header, leader, isLearner, errors } = await client.maintenance.status();
    const known = leader === '0' || leader === '' ? undefined : leader;
    return { endpoint, id: header.member_id, isLearner, leader: known, errors, revision: header.revision };
  } catch {
    return undefined;
  } finally {
    client.close();
  }
}

/** Queries the endpoints in parallel and returns the statuses of the members that respond. */
export async function getMemberStatuses(
  access: EtcdAccess,
  endpoints = access.endpoints,
): Promise<readonly MemberStatus[]> {
  const statuses = await Promise.all(endpoints.map((endpoint) => getMemberStatus(access, endpoint)));
  return statuses.filter((status) => status !== undefined);
}

/**
 * Connects to the voting members that respond and know a leader; the caller closes the client. Does not wait for slow
 * endpoints: most zones have unused director slots, and dialing those takes a second to time out.
 *
 * @param excludedId id of a member to exclude because it is being removed and may stop at any moment
 * @throws {NotYet} if there is no such voting member
 */
export async function connectToRespondingEtcdVoters(access: EtcdAccess, excludedId?: string): Promise<Etcd3> {
  const voters = await respondingVoters(access, excludedId);
  if (voters.length > 0)
    return connectEtcd(
      access,
      voters.map(({ endpoint }) => endpoint),
    );
  throw new NotYet(
    `waiting for etcd at ${access.endpoints.join(', ')}: no member is reachable and has a leader`,
    1_000,
  );
}

async function respondingVoters(
  access: EtcdAccess,
  excludedId: string | undefined,
): Promise<readonly MemberStatus[]> {
  const voters: MemberStatus[] = [];
  const first = Promise.withResolvers<void>();
  const dials = access.endpoints.map(async (endpoint) => {
    const status = await getMemberStatus(access, endpoint);
    if (!status || status.isLearner || !status.leader || status.id === excludedId) return;
    voters.push(status);
    first.resolve();
  });
  const grace = first.promise.then(() => sleep(GRACE_MS));
  await Promise.race([Promise.all(dials), grace]);
  return [...voters];
}

/**
 * Runs `body` with a client of the responding voting members, then closes the client.
 *
 * @param convertError converts errors other than `ZonewrightError` (default: to `NotYet`)
 * @throws {NotYet} if no voting member responds
 */
export async function withEtcdVoters<T>(
  access: EtcdAccess,
  body: (client: Etcd3) => Promise<T>,
  convertError: (error: Error) => unknown = toRetryableEtcdError('etcd', access),
  excludedId?: string,
): Promise<T> {
  const client = await connectToRespondingEtcdVoters(access, excludedId);
  try {
    return await body(client);
  } catch (error) {
    throw error instanceof ZonewrightError || !(error instanceof Error) ? error : convertError(error);
  } finally {
    client.close();
  }
}

export const toRetryableEtcdError =
  (what: string, { endpoints }: EtcdAccess, delayMs = 1_000) =>
  ({ message }: Error): NotYet =>
    new NotYet(`waiting for ${what} at ${endpoints.join(', ')}: ${message}`, delayMs);

const READ_ONLY_METHODS = new Set([
  'KV.range',
  'Cluster.memberList',
  'Auth.roleGet',
  'Watch.watch',
  ...['status', 'hash', 'hashKV', 'snapshot'].map((method) => `Maintenance.${method}`),
]);

/** True if an etcd transaction only reads. Such transactions are used to read several keys at one revision. */
const onlyReads = ({ success = [], failure = [] }: ITxnRequest): boolean =>
  [...success, ...failure].every((operation) => Object.keys(operation).join() === 'request_range');

/** An interceptor that checks the mutation guard before it sends the request message. */
const mutationInterceptor =
  (method: string): Interceptor =>
  (options, nextCall) => {
    const call = nextCall(options);
    return new InterceptingCall(call, {
      sendMessage: (message: ITxnRequest & IAlarmRequest, next) => {
        if (method === 'alarm' && message.action === 'Get') return next(message);
        if (method === 'txn' && onlyReads(message)) return next(message);
        assertMayMutate(`etcd's ${method}`).then(
          () => next(message),
          (error: Error) => call.cancelWithStatus(status.PERMISSION_DENIED, error.message),
        );
      },
    });
  };

/** Call options that add the mutation check to every method that is not read-only. */
const mutationCheckOptions = (service: string, method: string) =>
  READ_ONLY_METHODS.has(`${service}.${method}`) ? {} : { interceptors: [mutationInterceptor(method)] };
