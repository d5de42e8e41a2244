import { Context } from '@temporalio/activity';
import type { ApprovedWrites } from '../../domain/plans/etcd/restore-objects.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { createCollectionClient } from '../cloud/kubernetes/collections.ts';
import { throttledProgress } from '../etcd/progress.ts';
import { asActivity } from '../runtime/failures.ts';
import type { BackupAccess } from '../zone-access.ts';
import { loadBackupObjects, type BackupObjectsInput } from './backup-objects.ts';
import { writeObjects, type WriteOutcome } from './write.ts';

export interface RestoreObjectsInput extends BackupObjectsInput {
  readonly operation: string;
  readonly writes: ApprovedWrites;
}

export const objectRestoreMutations = (kubernetes: KubernetesAccess, backups: BackupAccess) => ({
  /** Makes the approved writes that are still missing. Objects that the zone refuses are returned, not thrown. */
  'objects.restore': asActivity(
    'restore objects',
    async ({ operation, writes, ...input }: RestoreObjectsInput): Promise<WriteOutcome> => {
      const signal = Context.current().cancellationSignal;
      const api = createCollectionClient(kubernetes, signal);
      // Fail before the download if the zone's API server is down.
      await api.types();
      const backup = await loadBackupObjects(backups, input, signal);
      const onProgress = throttledProgress((written) => `${written} objects restored`);
      return writeObjects(api, backup, writes, { operation, signal, onProgress });
    },
  ),
});
