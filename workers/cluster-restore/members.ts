/** Finds the members of the cluster's etcd as they are now, whether or not it works. */
import type { Etcd3 } from 'etcd3';
import { connectEtcd } from '../../activities/cloud/etcd/client.ts';
import { clearAlarms } from '../../activities/etcd/state.ts';
import { ClientError } from '../../connections/errors.ts';
import type { BackedUpCluster } from '../../domain/kubeadm/backed-up-cluster.ts';
import type { RestoreJournal } from '../../domain/kubeadm/cluster-restore.ts';
import { flagOf, memberOfPod, type EtcdMember } from '../../domain/kubeadm/static-pods.ts';
import { acceptsConnections, addressOfEndpoint } from '../../connections/tcp.ts';
import { readClusterUid, readNodeNames } from './read-backup.ts';
import { readStaticPods } from './surviving-node.ts';

interface MemberView {
  readonly members: readonly EtcdMember[];
  readonly uid: string | undefined;
  readonly nodes: readonly string[];
}

/** Uses the certificate of this node's API server. */
function connectToMember(clientUrl: string): Etcd3 {
  const file = (flag: string): string => flagOf(readStaticPods()['kube-apiserver'], `etcd-${flag}file`) ?? '';
  const files = { caFile: file('ca'), certFile: file('cert'), keyFile: file('key') };
  return connectEtcd({ ...files, endpoints: [clientUrl] }, [clientUrl], 3_000);
}

/** What one member knows. It needs no quorum. Returns `undefined` if the member does not answer. */
async function askMember({ clientUrl }: Pick<EtcdMember, 'clientUrl'>): Promise<MemberView | undefined> {
  if (!(await acceptsConnections(addressOfEndpoint(clientUrl)))) return undefined;
  const etcd = connectToMember(clientUrl);
  try {
    const { members } = await etcd.cluster.memberList({});
    return {
      // A member that has never started has no name.
      members: members
        .filter(({ name }) => name !== '')
        .map(({ name, peerURLs, clientURLs }) => ({
          name,
          peerUrl: peerURLs[0] ?? '',
          clientUrl: clientURLs[0] ?? (peerURLs[0] ?? '').replace(/:\d+$/, ':2379'),
        })),
      uid: await readClusterUid(etcd),
      nodes: await readNodeNames(etcd),
    };
  } catch {
    return undefined;
  } finally {
    etcd.close();
  }
}

/** Of two members with the same name or address, the first stays. */
function distinct(members: readonly EtcdMember[]): EtcdMember[] {
  const kept: EtcdMember[] = [];
  for (const one of members)
    if (!kept.some(({ name, peerUrl }) => name === one.name || peerUrl === one.peerUrl)) kept.push(one);
  return kept;
}

export const backedUpMembers = ({ controlPlane }: BackedUpCluster): EtcdMember[] =>
  controlPlane.flatMap(({ pods }) => memberOfPod(pods.etcd) ?? []);

export interface PresentCluster {
  readonly members: readonly EtcdMember[];
  /** `undefined` if no member has the cluster's data and answers. */
  readonly nodes: readonly string[] | undefined;
}

/**
 * The first node's etcd forms a new cluster if its data is lost, so only a member that has the cluster's data is believed
 * to know all members. Otherwise every node counts that the manifest or the backup names.
 *
 * @param own this node's member, followed by those that its manifest names
 */
export async function findPresentCluster(
  own: readonly [EtcdMember, ...EtcdMember[]],
  backup: BackedUpCluster,
): Promise<PresentCluster> {
  const candidates = distinct([own[0], ...backedUpMembers(backup), ...own]);
  // A virtual address leads to a node that is up, also if it has joined after the backup.
  const behindEndpoint = backup.server
    ? [{ clientUrl: `https://${new URL(backup.server).hostname}:2379` }]
    : [];
  const answers = await Promise.all([...candidates, ...behindEndpoint].map(askMember));
  const views = answers.filter((view) => view !== undefined);
  const believed = views.find(({ uid, nodes }) => uid === backup.uid && nodes.length > 0);
  const members = distinct([
    own[0],
    ...views.flatMap((view) => view.members),
    ...(believed ? [] : candidates),
  ]);
  return { members: members.toSorted((a, b) => a.name.localeCompare(b.name)), nodes: believed?.nodes };
}

/** @throws {ClientError} if one of these members could still serve the old data */
export async function assertSilent(members: readonly EtcdMember[], expectation: string): Promise<void> {
  for (const { name, peerUrl, clientUrl } of members)
    for (const url of [peerUrl, clientUrl, peerUrl.replace(/:\d+$/, ':6443')])
      if (await acceptsConnections(addressOfEndpoint(url)))
        throw new ClientError('refused', `Cannot restore without ${name}: it still answers at ${url}`, {
          expectation,
        });
}

/** The members that `--without` names. @throws {ClientError} unless each is another member, and does not answer */
export async function membersLeftOut(
  names: readonly string[],
  members: readonly EtcdMember[],
  own: string,
): Promise<EtcdMember[]> {
  const others = members.filter(({ name }) => name !== own);
  const unknown = names.find((name) => !others.some((one) => one.name === name));
  if (unknown !== undefined)
    throw new ClientError('usage', `Invalid --without "${unknown}"`, {
      expectation: `another control-plane node: ${others.map(({ name }) => name).join(', ') || 'the cluster has none'}`,
    });
  const leftOut = others.filter(({ name }) => names.includes(name));
  await assertSilent(leftOut, 'the same command on that node, or that node to be switched off');
  return leftOut;
}

/** @throws {ClientError} if a node has joined the restored etcd, because that node would go on serving after an undo */
export async function assertNoNewMember({ member, record }: RestoreJournal): Promise<void> {
  if (!record.hasServed || record.undo) return;
  const { members = [] } = (await askMember(member)) ?? {};
  const joined = members.find(
    (one) => !record.members.some(({ name }) => name === one.name) || record.absent.includes(one.name),
  );
  if (joined !== undefined && (await acceptsConnections(addressOfEndpoint(joined.peerUrl))))
    throw new ClientError(
      'refused',
      `Cannot undo the restore: ${joined.name} has joined the control plane since`,
      {
        expectation: '"kubeadm reset" on that node first',
      },
    );
}

/** kubeadm joins no node while a member is down. */
export async function removeAbsentMembers({ member, record }: RestoreJournal): Promise<void> {
  const absent = record.members.filter(({ name }) => record.absent.includes(name));
  if (absent.length === 0) return;
  const etcd = connectToMember(member.clientUrl);
  try {
    for (const { ID, peerURLs, clientURLs } of (await etcd.cluster.memberList({})).members) {
      const url = absent.find(({ peerUrl }) => peerURLs.includes(peerUrl))?.peerUrl;
      // The node may have joined again. A member that has never started has no client URL.
      if (url === undefined || (clientURLs.length > 0 && (await acceptsConnections(addressOfEndpoint(url)))))
        continue;
      await etcd.cluster.memberRemove({ ID }).catch((error: Error) => {
        // Another node can have been faster.
        if (!error.message.includes('not found')) throw error;
      });
    }
  } finally {
    etcd.close();
  }
}

/** @throws until the restored etcd has a quorum */
export async function clearRestoredAlarms({ member }: RestoreJournal): Promise<void> {
  if (!(await acceptsConnections(addressOfEndpoint(member.clientUrl))))
    throw new Error(`nothing listens at ${member.clientUrl}; see "journalctl --unit kubelet"`);
  const etcd = connectToMember(member.clientUrl);
  await clearAlarms(etcd).finally(() => etcd.close());
}
