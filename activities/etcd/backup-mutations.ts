import { rm } from 'node:fs/promises';
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { backupKeys, type ProofRecord, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { checkRestoredSnapshot, proofVerdict, type ProofEvidence } from '../../domain/etcd/proof.ts';
import type { BackupApiServerSettings } from '../../domain/backups/recovery-set.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { reportProgress } from './progress.ts';
import { SnapshotRejected, withRestoredEtcd } from './scratch.ts';
import { markSnapshot, withEtcdMemberForSnapshot } from './source-member.ts';
import { takeSnapshot, type SnapshotInput } from './take-snapshot.ts';
import { readBackupContents } from './contents.ts';
import { readRestoredState } from './restored-state.ts';
import { readSnapshotRecord, withDownloadedSnapshot } from './stored-snapshot.ts';
import { asActivity } from '../runtime/failures.ts';
import type { BackupAccess } from '../zone-access.ts';

export interface ProveBackupInput extends SnapshotInput {
  /** Id of the operation that proves the backup. */
  readonly operation: string;
  /** Present if the backup has a recovery set, whose key has been delivered. */
  readonly apiServer?: BackupApiServerSettings;
}

// Loaded on demand: an attached cluster's backup needs neither module, which saves the Kubernetes client's memory.
const loadApiServer = () => import('./backup-api-server.ts');
const loadCanary = () => import('./backup-canary.ts');

/** @param kubernetes the zone's API server; without it, backups get no canary Secret */
export const backupMutations = (etcd: EtcdAccess, access: BackupAccess, kubernetes?: KubernetesAccess) => ({
  /**
   * Streams an etcd snapshot into the backup's folder and returns its metadata. Each attempt uploads to a new key;
   * `backup.settle` records the successful one and deletes the others.
   */
  'etcd.snapshot': asActivity('back up etcd', async (input: SnapshotInput): Promise<SnapshotRecord> => {
    const signal = Context.current().cancellationSignal;
    // The canary comes first, so that a member which has reached the marker's revision has it too.
    const canary = access.readOnly
      ? undefined
      : kubernetes && access.apiServer && (await (await loadCanary()).writeCanary(kubernetes, signal));
    const mark = await markSnapshot(etcd, access.readOnly === true);
    const record = await withEtcdMemberForSnapshot(etcd, mark, (member) =>
      takeSnapshot(access, input, member, mark, signal),
    );
    return { ...record, ...canary };
  }),

  /**
   * Downloads the recorded snapshot version, restores it into a temporary etcd and compares the result with the record.
   * Then it reads the canary Secret through an API server on that etcd.
   * A mismatch is returned as a verdict, not thrown. `backup.proven` stores the verdict next to the snapshot.
   */
  'etcd.prove': asActivity('prove the backup', async (input: ProveBackupInput): Promise<ProofRecord> => {
    const signal = Context.current().cancellationSignal;
    const startedAt = new Date().toISOString();
    const name = { bucket: input.bucket, key: backupKeys(input.folder).record };
    const record = await readSnapshotRecord(access.s3, name, signal);
    if (!record)
      throw new ZonewrightError('GateFailed', `Cannot prove backup "${input.backup}": it has no snapshot`);
    const evidence = await gatherEvidence(access, input, record, signal);
    const checks = checkRestoredSnapshot(record, evidence);
    const secretNotRead = whySecretIsNotRead(record, input.apiServer);
    return {
      format: 1,
      backup: input.backup,
      operation: input.operation,
      verdict: proofVerdict(checks),
      checks,
      ...(secretNotRead === undefined ? {} : { secretNotRead }),
      object: {
        key: record.key,
        versionId: record.versionId,
        sha256: evidence.object?.sha256 ?? '',
        bytes: evidence.object?.bytes ?? 0,
      },
      ...(evidence.contents && { contents: evidence.contents }),
      etcd: evidence.etcd ?? '',
      startedAt,
      endedAt: new Date().toISOString(),
    };
  }),
});

/** Why the proof of a snapshot cannot read a canary Secret. `undefined` if it can, or if the border wrote none. */
function whySecretIsNotRead(
  { canary, noCanary }: SnapshotRecord,
  settings: BackupApiServerSettings | undefined,
): string | undefined {
  if (noCanary !== undefined) return `the zone's API server did not accept the canary Secret: ${noCanary}`;
  return canary !== undefined && settings === undefined ? 'the backup has no recovery set' : undefined;
}

/** Downloads and restores the recorded snapshot. Returns its size and hash, and the state of the restored etcd. */
async function gatherEvidence(
  access: BackupAccess,
  { bucket, apiServer: settings }: ProveBackupInput,
  record: SnapshotRecord,
  signal: AbortSignal,
): Promise<ProofEvidence & Partial<Pick<ProofRecord, 'contents' | 'etcd'>>> {
  const apiServer =
    record.canary && settings && (await (await loadApiServer()).prepareApiServer(access, settings));
  return withDownloadedSnapshot(access, bucket, record, signal, async ({ workDir, file, object }) => {
    if (object === undefined) return {};
    if (object.undecryptable !== undefined) return { object, refused: object.undecryptable };
    reportProgress('restoring the snapshot into a temporary etcd');
    try {
      return await withRestoredEtcd(access.scratch, workDir, file, signal, async (etcd) => {
        await rm(file);
        reportProgress('verifying the restored data');
        const { version } = await etcd.maintenance.status();
        const compared = { object, restored: await readRestoredState(etcd, record), etcd: version };
        if (proofVerdict(checkRestoredSnapshot(record, compared)) === 'not proven') return compared;
        const evidence = { ...compared, contents: await readBackupContents(etcd, record.startedAt, signal) };
        if (apiServer === undefined) return evidence;
        const [{ CORE_API_SERVED, withScratchApiServer }, { readCanary }] = await Promise.all([
          loadApiServer(),
          loadCanary(),
        ]);
        // The API server comes last, because it writes to the temporary etcd.
        const launch = { ...apiServer, workDir, etcd, waitFor: CORE_API_SERVED };
        const canary = await withScratchApiServer(launch, signal, (api) => readCanary(api, etcd, signal));
        return { ...evidence, canary };
      });
    } catch (error) {
      if (!(error instanceof SnapshotRejected)) throw error;
      return { object, refused: error.message.replaceAll(`${workDir}/`, '') };
    }
  });
}
