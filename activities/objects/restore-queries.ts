import { Context } from '@temporalio/activity';
import type { ObjectRestorePlan } from '../../domain/plans/etcd/restore-objects.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { createCollectionClient } from '../cloud/kubernetes/collections.ts';
import { reportProgress } from '../etcd/progress.ts';
import { asActivity } from '../runtime/failures.ts';
import type { BackupAccess } from '../zone-access.ts';
import { loadBackupObjects, type BackupObjectsInput } from './backup-objects.ts';
import { planObjectRestore } from './compare.ts';

export const objectRestoreQueries = (kubernetes: KubernetesAccess, backups: BackupAccess) => ({
  /** Compares the objects of a backup with those of the running zone. */
  'objects.plan': asActivity(
    'plan the restore of objects',
    async ({
      zone,
      ...input
    }: BackupObjectsInput & { readonly zone: string }): Promise<ObjectRestorePlan> => {
      const signal = Context.current().cancellationSignal;
      const api = createCollectionClient(kubernetes, signal);
      // Fail before the download if the zone's API server is down.
      await api.types();
      const backup = await loadBackupObjects(backups, input, signal);
      reportProgress(`comparing ${backup.candidates.length} objects with ${zone}`);
      return planObjectRestore(api, backup, input.scope, { zone, snapshot: input.snapshot.sha256 });
    },
  ),
});
