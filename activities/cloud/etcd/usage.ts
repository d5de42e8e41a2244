/** Reads the size, quota, alarms and health of the members of an etcd cluster. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import type { EtcdCluster } from '../../../domain/etcd/clusters.ts';
import type { EtcdMemberUsage, EtcdUsage } from '../../../domain/etcd/upkeep.ts';
import { connectEtcd, withEtcdVoters, type EtcdAccess } from './client.ts';

const MEMBER_MS = 2_000;

/** @throws {NotYet} if the cluster has no quorum */
export async function readEtcdUsage(access: EtcdAccess, cluster: EtcdCluster): Promise<EtcdUsage> {
  const [{ members }, { alarms }, { header }] = await withEtcdVoters(access, (client) =>
    Promise.all([
      client.cluster.memberList({ linearizable: true }),
      client.maintenance.alarm({ action: 'Get' }),
      client.maintenance.status(),
    ]),
  );
  const nameOf = (id: string): string => members.find(({ ID }) => ID === id)?.name || `member ${id}`;
  const usages = await Promise.all(
    members.map(async ({ ID: id, clientURLs: [endpoint] }) => ({
      id,
      name: nameOf(id),
      ...(await readMemberUsage(access, endpoint)),
    })),
  );
  return {
    cluster,
    revision: header.revision,
    members: usages.toSorted((a, b) => a.name.localeCompare(b.name)),
    alarms: alarms.map(({ alarm, memberID }) => ({
      alarm: String(alarm).toUpperCase(),
      member: nameOf(memberID),
    })),
  };
}

export async function readMemberUsage(
  access: EtcdAccess,
  endpoint: string | undefined,
): Promise<Omit<EtcdMemberUsage, 'id' | 'name'>> {
  if (endpoint === undefined) return { isLeader: false, problem: 'has not started' };
  const metric = await readMetrics(access, endpoint).catch(() => undefined);
  if (metric === undefined) return { isLeader: false, problem: 'is not responding' };
  const problem = await findMemberProblem(access, endpoint, metric);
  return {
    isLeader: metric('etcd_server_is_leader') === 1,
    database: {
      sizeBytes: metric('etcd_mvcc_db_total_size_in_bytes'),
      usedBytes: metric('etcd_mvcc_db_total_size_in_use_in_bytes'),
      quotaBytes: metric('etcd_server_quota_backend_bytes'),
    },
    ...(problem === undefined ? {} : { problem }),
  };
}

/** Alarms are not a problem here: a full etcd has to be defragmented while its alarm is active. */
async function findMemberProblem(
  access: EtcdAccess,
  endpoint: string,
  metric: MetricReader,
): Promise<string | undefined> {
  if (metric('etcd_disk_defrag_inflight') > 0) return 'is being defragmented';
  // Defragmentation waits for open read transactions, so the member would pause until the whole snapshot is sent.
  const snapshots = 'grpc_method="Snapshot"';
  if (metric('grpc_server_started_total', snapshots) > metric('grpc_server_handled_total', snapshots))
    return 'is sending a snapshot';
  if (metric('etcd_server_is_learner') === 1) return 'is still a learner';
  if (metric('etcd_server_has_leader') === 0) return 'has no leader';
  const client = connectEtcd(access, [endpoint], MEMBER_MS);
  try {
    // A linearizable read returns only once the member has caught up with the leader.
    await client.get('/').exec();
    return undefined;
  } catch {
    return 'does not serve reads';
  } finally {
    client.close();
  }
}

/** Returns the sum of a metric's series, or of those that have a label such as `grpc_method="Snapshot"`. */
type MetricReader = (name: string, label?: string) => number;

/** The gRPC client does not know the quota field of a member's status, and a defragmenting member still serves metrics. */
async function readMetrics(
  { caFile, certFile, keyFile }: EtcdAccess,
  endpoint: string,
): Promise<MetricReader> {
  const request = get(`${endpoint}/metrics`, {
    ca: readFileSync(caFile),
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
    servername: 'localhost',
    agent: false,
    signal: AbortSignal.timeout(MEMBER_MS),
  }).on('error', () => undefined);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const lines = (await text(response)).split('\n');
  if (response.statusCode !== 200)
    throw new Error(`${endpoint}/metrics returned HTTP ${response.statusCode}`);
  return (name, label = '') =>
    lines
      .filter((line) => (line.startsWith(`${name} `) || line.startsWith(`${name}{`)) && line.includes(label))
      .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' '))), 0);
}
