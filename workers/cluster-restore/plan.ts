/** Plans this node's part of a restore from a proven backup, and prepares the restored data once the plan is approved. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { requireDiskSpace } from '../../activities/etcd/disk-space.ts';
import { withScratchFolder } from '../../activities/etcd/scratch.ts';
import { readAttachment } from '../../connections/attachments.ts';
import { hostOfEndpoint } from '../../connections/backups/etcd-check.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { plainSnapshotBytes } from '../../domain/etcd/backup.ts';
import { isProven } from '../../domain/etcd/catalogue.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { BackedUpCluster } from '../../domain/kubeadm/backed-up-cluster.ts';
import type {
  ClusterRestoreRequest,
  ClusterRestoreTerminal,
  RestoreJournal,
} from '../../domain/kubeadm/cluster-restore.ts';
import {
  clusterRestoreKey,
  revisionAfter,
  unfinishedNodes,
  type RestoreRecord,
} from '../../domain/kubeadm/restore-record.ts';
import { restorePlanText, summaryOf } from '../../domain/kubeadm/restore-text.ts';
import type { EtcdMember } from '../../domain/kubeadm/static-pods.ts';
import { chooseBackupToRead, findZoneOfBackups } from '../../planning/etcd/backups.ts';
import { checkEncryptionKeys } from './encryption-keys.ts';
import { dataOf, isShared, readSharedRecord, updateSharedRecord, writeJournal } from './journal.ts';
import { assertSilent, backedUpMembers, findPresentCluster, membersLeftOut } from './members.ts';
import { proveOnNode, WAL_BYTES } from './read-backup.ts';
import {
  assertKubeadmBackup,
  assertNoApiServer,
  checkAuthority,
  checkVersions,
  planForBlankMachine,
  readSurvivingNode,
  type SurvivingNode,
} from './this-node.ts';

/** What depends on the kind of machine. */
interface NodePlan extends Pick<
  RestoreJournal,
  'member' | 'dataDir' | 'blank' | 'replacedNodes' | 'changes'
> {
  readonly members: readonly EtcdMember[];
  readonly leftOut: readonly string[];
  readonly warnings: readonly string[];
}

export const namesBackup = (selector: string, record: RestoreRecord): boolean =>
  selector === record.selector || record.backup.includes(selector);

/**
 * The restore that another node has begun, if this node can join it.
 *
 * @param dead the nodes of `--without`. A restore that only they have left unfinished is not in the way.
 * @throws {ClientError} if it is in the way
 */
export function restoreToJoin(
  stored: RestoreRecord | undefined,
  selector: string,
  node: string | undefined,
  dead: readonly string[],
): RestoreRecord | undefined {
  const unfinished = stored ? unfinishedNodes(stored, Date.now()) : [];
  if (stored === undefined || unfinished.every((one) => dead.includes(one))) return undefined;
  const isNeeded = node !== undefined && unfinished.includes(node);
  if (isNeeded && !stored.undo && namesBackup(selector, stored)) return stored;
  const command = `zonewright etcd restore ${stored.cluster} ${stored.backup} --whole-cluster`;
  throw new ClientError(
    'refused',
    `The ${stored.undo ? 'undo of the ' : ''}restore that ${stored.actor} began at ${stored.startedAt} is unfinished on ${unfinished.join(', ')}`,
    {
      expectation: `${stored.undo ? `"${command} --undo" there` : `"${command}" there, or the same with --undo`}; or --without for a node that is dead`,
    },
  );
}

/** Returns `undefined` if the user only wants the plan. Otherwise the journal is stored, and the data is ready. */
export async function planAndPrepare(
  request: ClusterRestoreRequest,
  connect: () => Promise<ZonewrightContext>,
  { report, approve, abort: signal }: ClusterRestoreTerminal,
): Promise<RestoreJournal | undefined> {
  const node = readSurvivingNode(request.name);
  const context = await connect();
  const cluster = await findZoneOfBackups(request.name, context);
  const attachment = readAttachment(context.name, cluster);
  const keyFile = request.keyFile ?? attachment?.snapshotKeyFile;
  // A blank machine replaces all nodes, whatever they had begun.
  const joined =
    node &&
    restoreToJoin(
      await readSharedRecord(context, cluster),
      request.selector,
      node.members[0].name,
      request.without ?? [],
    );
  const chosen = await chooseBackupToRead(context, cluster, joined?.backup ?? request.selector, {
    orElse: isProven,
    keyFile,
  });
  const { backup, state, snapshot } = chosen.backup;
  if (snapshot === undefined)
    throw new ClientError('refused', `Cannot restore backup "${backup}": it is ${state}`, {
      expectation: 'a proven backup',
    });
  const scratch = { folder: attachment?.scratchFolder ?? '/var/tmp', prefix: 'zonewright-restore-' };
  return withScratchFolder(scratch, async (workDir) => {
    const proven = await proveOnNode({ context, record: snapshot, keyFile, workDir, report, signal });
    assertKubeadmBackup(proven.cluster, cluster);
    const plan = await (node
      ? planSurvivingNode(node, proven.cluster, request, joined)
      : planBlank(proven.cluster, request));
    const ofKeys = await checkEncryptionKeys(
      (node ?? plan.blank)?.pods['kube-apiserver'],
      proven.usedKeys,
      request.onFailure === 'keep',
    );
    const revisions = chosen.all.flatMap((one) => one.snapshot?.lastRevision ?? []);
    const record =
      joined ?? newRecord(request, { cluster, backup, takenAt: snapshot.startedAt }, plan, revisions);
    const journal = journalOf(record, plan, proven.cluster, [
      ...chosen.warnings,
      ...proven.warnings,
      ...ofKeys,
    ]);
    if (
      !(await approve(summaryOf(journal, false), restorePlanText(journal, joined !== undefined, Date.now())))
    )
      return undefined;
    await requireDiskSpace(plan.dataDir, plainSnapshotBytes(snapshot) + WAL_BYTES, { isForRestore: true });
    const agreed = {
      ...journal,
      record: isShared(record) ? await agreeOn(context, record, plan.member) : record,
    };
    if (plan.blank) await giveUpEarlierRestore(context, cluster, report);
    report('preparing the restored data');
    const source = { file: proven.file, revision: proven.cluster.revision };
    await dataOf(agreed, report).prepare(source, agreed.record, () => writeJournal(agreed));
    return agreed;
  });
}

/** The nodes that a blank machine replaces will never finish, and would block every later restore. */
async function giveUpEarlierRestore(
  context: ZonewrightContext,
  cluster: string,
  report: (line: string) => void,
): Promise<void> {
  const withoutNodes = (stored: RestoreRecord | undefined): RestoreRecord | undefined =>
    stored && unfinishedNodes(stored, Date.now()).length > 0
      ? { ...stored, absent: stored.members.map(({ name }) => name) }
      : stored;
  // A blank machine needs no permission to write.
  await updateSharedRecord(context, cluster, withoutNodes).catch((error: unknown) =>
    report(
      `warning: delete "${clusterRestoreKey(cluster)}" from the bucket, or it can block the next restore: ${reasonOf(error)}`,
    ),
  );
}

/** Of the nodes that begin at the same time, the first to write its record decides. */
const agreeOn = (
  context: ZonewrightContext,
  own: RestoreRecord,
  { name }: EtcdMember,
): Promise<RestoreRecord> =>
  updateSharedRecord(context, own.cluster, (stored) => {
    if (stored?.id === own.id) return stored;
    const other = restoreToJoin(stored, own.backup, name, own.leftOut);
    const membership = ({ members }: RestoreRecord): string => members.map((one) => one.name).join(', ');
    if (other === undefined || membership(other) === membership(own)) return other ?? own;
    throw new ClientError('refused', `Another node has just begun a restore on ${membership(other)}`, {
      expectation: 'the command again, which then shows that plan',
    });
  });

function newRecord(
  { selector, actor, reason }: ClusterRestoreRequest,
  backup: Pick<RestoreRecord, 'cluster' | 'backup' | 'takenAt'>,
  { members, leftOut }: NodePlan,
  revisions: readonly string[],
): RestoreRecord {
  const startedAt = new Date().toISOString();
  return {
    format: 1,
    id: `${startedAt.slice(0, 19).replaceAll(/[-:]/g, '')}-${randomBytes(2).toString('hex')}`,
    ...backup,
    selector,
    actor,
    reason,
    startedAt,
    revision: revisionAfter(revisions, Date.now()),
    members: [...members],
    absent: [],
    leftOut: [...leftOut],
    states: {},
    wantUndo: [],
    hasServed: false,
  };
}

function journalOf(
  record: RestoreRecord,
  { member, dataDir, blank, replacedNodes, changes, warnings }: NodePlan,
  { nodes, controlPlane }: BackedUpCluster,
  ofBackup: readonly string[],
): RestoreJournal {
  const isOfControlPlane = (node: string): boolean => controlPlane.some(({ name }) => name === node);
  return {
    format: 1,
    record,
    member,
    dataDir,
    hadData: existsSync(join(dataDir, 'member')),
    blank,
    nodeSettings: isOfControlPlane(member.name) ? undefined : controlPlane[0]?.settings,
    replacedNodes,
    workers: nodes.filter((node) => !isOfControlPlane(node) && node !== member.name),
    changes,
    warnings: [...ofBackup, ...warnings],
    hasEnded: false,
  };
}

async function planSurvivingNode(
  node: SurvivingNode,
  backup: BackedUpCluster,
  { name: cluster, without = [] }: ClusterRestoreRequest,
  joined: RestoreRecord | undefined,
): Promise<NodePlan> {
  const warnings = [...checkAuthority(node.pkiFolder, backup, cluster), ...checkVersions(node, backup)];
  const [member] = node.members;
  const { members, nodes } = await findPresentCluster(node.members, backup);
  if (nodes === undefined && joined === undefined)
    warnings.push(
      "no etcd with the cluster's data answers, so the control-plane nodes are those that the backup and this node's manifest name. If another has joined since, run the command there first",
    );
  const leftOut = await membersLeftOut(joined ? [] : without, members, member.name);
  warnings.push(
    ...warningsOfLostEndpoint(
      backup.server,
      members.filter(({ name }) => without.includes(name)),
    ),
  );
  return {
    member,
    dataDir: node.dataDir,
    members: members.filter((one) => !leftOut.includes(one)),
    leftOut: leftOut.map(({ name }) => name),
    replacedNodes: [],
    changes: nodes && {
      joined: nodes.filter((one) => !backup.nodes.includes(one)),
      left: backup.nodes.filter((one) => !nodes.includes(one)),
    },
    warnings,
  };
}

function warningsOfLostEndpoint(server: string | undefined, dead: readonly EtcdMember[]): string[] {
  const host = server && hostOfEndpoint(server);
  return dead
    .filter(({ peerUrl }) => hostOfEndpoint(peerUrl) === host)
    .map(
      ({ name }) =>
        `the kubelets, kube-proxy and kubectl reach the API at ${server}, which is the address of ${name}. No Service works, and the last check fails, until you give ${host} to another control-plane node`,
    );
}

async function planBlank(
  backup: BackedUpCluster,
  { name: cluster }: ClusterRestoreRequest,
): Promise<NodePlan> {
  const { machine, member, dataDir } = await planForBlankMachine(backup, cluster);
  const warnings = checkAuthority(machine.pkiFolder, backup, cluster);
  await assertSilent(
    [...backedUpMembers(backup), member],
    'the command on the control-plane nodes that survive, with --without for the others. A blank machine replaces a control plane that is switched off',
  );
  await assertNoApiServer(machine);
  if (hostOfEndpoint(machine.server) !== machine.address)
    warnings.push(
      `the nodes reach the API at ${machine.server}, which must lead to ${machine.address} before the last check can pass`,
    );
  return {
    member,
    dataDir,
    blank: machine,
    members: [member],
    leftOut: [],
    replacedNodes: backup.controlPlane.map(({ name }) => name).filter((name) => name !== member.name),
    warnings,
  };
}
