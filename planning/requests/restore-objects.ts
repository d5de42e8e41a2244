import { WorkflowFailedError, type Client } from '@temporalio/client';
import type { z } from 'zod';
import { ClientError } from '../../connections/errors.ts';
import { trySign } from '../../connections/proofs.ts';
import { startSubject } from '../../domain/approvals/proof.ts';
import { HOUR, formatDuration } from '../../domain/durations.ts';
import { contentsOf, type Backup } from '../../domain/etcd/catalogue.ts';
import { skippedChecksText } from '../../domain/etcd/proof.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  objectPlanLines,
  skippedCount,
  warningLines,
  type ObjectRestorePlan,
} from '../../domain/plans/etcd/restore-objects.ts';
import {
  ACTIVE_AT_ONCE_NOTE,
  objectListText,
  OTHER_ZONE_NOTES,
  type RestoreObjectsResult,
  objectListOf,
} from '../../domain/objects/summary.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import { namespaceNameSchema, type objectRestoreRequest } from '../../domain/operations/objects.ts';
import { chooseBackupToRead } from '../etcd/backups.ts';
import { findBackupTarget, type BackupTarget } from '../etcd/backup-target.ts';
import { deleteQueryWorkflow, queryClusterResources, startQueryWorkflow } from '../zones/inspect.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { assertClusterRestoresObjects, type AttachedCluster } from '../../domain/attached-cluster.ts';
import { isTaskQueuePolled } from '../../connections/pollers.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { mayHaveNamespace, whereNamespaceIs } from '../../domain/etcd/latest.ts';
import { PREVIOUS_RELEASE } from '../../domain/release.ts';

type Request = z.output<typeof objectRestoreRequest>;

/** Plans a restore of objects. Only the zone's border can compare them, so this takes a workflow and some time. */
export async function prepare(
  sources: RequestDependencies,
  { zone: name, backup: wanted, ...options }: ParsedShortInput<'RestoreObjects'>,
): Promise<OperationRequest<'RestoreObjects'>> {
  const scope = scopeOf({ ...options, allNamespaces: options.allNamespaces || undefined });
  const { context } = sources;
  const target = await findBackupTarget(name, context);
  if (target.cluster) assertClusterRestoresObjects(target.cluster, options.fromZone ?? name);
  else await assertSupportedZone(context, target, 'RestoreObjects');
  const { zone, environment, cluster } = target;
  const { fromZone: sourceZone = zone } = options;
  const { backup: found, all, warnings } = await chooseBackupToRead(context, sourceZone, wanted);
  const { namespace = '' } = scope;
  if (namespace !== '' && !mayHaveNamespace(found, namespace))
    throw new ClientError(
      'refused',
      `Cannot restore namespace "${namespace}": the backup has only ${objectListText(objectListOf(contentsOf(found)?.namespaces ?? []))}; ${whereNamespaceIs(namespace, found, all)}`,
    );
  const { backup } = found;
  const request = { zone, bucket: context.store.bucket, backup, sourceZone, ...scope };
  sources.progress(`comparing backup ${backup} with ${zone} on ${cluster?.host ?? 'its border'}`);
  const plan = await queryObjectRestorePlan(await sources.temporal(), request, cluster).catch(
    (error: Error) => {
      // Only the restored copy shows what a backup of an older release lacks.
      if (!error.message.includes(`namespace "${namespace}": the backup has only`)) throw error;
      throw new ClientError('refused', `${error.message}; ${whereNamespaceIs(namespace, found, all)}`);
    },
  );
  // Such a worker scales StatefulSets down, and Kubernetes may then delete their volume claims.
  if (cluster && plan.warnings === undefined)
    throw new ClientError(
      'refused',
      `Cannot restore objects into "${zone}": the Temporal worker on ${cluster.host} is too old`,
      { expectation: `zonewright ${PREVIOUS_RELEASE} or later on that host` },
    );
  const { writes: _writes, ...shown } = plan;
  const { created, overwritten, unchanged, unreadable } = plan;
  const names = { zone, sourceZone, backup, ...scope };
  const counts = { created: 0, overwritten: 0, unchanged: unchanged.count, skipped: skippedCount(plan) };
  return {
    type: 'RestoreObjects',
    id: `restore-objects-${zone}`,
    question: `Create ${created.count} and overwrite ${overwritten.count} objects in ${target.domain}?`,
    plan: planText(target, found, request, plan, warnings),
    destroys: overwritten.count === 0 ? [] : [`overwrites ${objectListText(overwritten, ', ')}`],
    document: { ...names, ...shown },
    hash: plan.hash,
    input: { ...request, environment },
    already:
      created.count + overwritten.count + unreadable.count === 0
        ? { ...names, ...counts, failed: { count: 0, first: [] } }
        : undefined,
    done: (result) => [restoredText(result), ...warningLines(plan)].join('\n'),
  };
}

function scopeOf({
  namespace,
  allNamespaces = false,
}: Omit<ParsedShortInput<'RestoreObjects'>, 'zone' | 'backup'>): {
  readonly namespace?: string;
} {
  if ((namespace === undefined) !== allNamespaces)
    throw new ClientError('usage', 'Cannot tell which objects to restore', {
      expectation: 'either --namespace or --all-namespaces',
    });
  return namespace === undefined ? {} : { namespace: parse(namespaceNameSchema, namespace, '--namespace') };
}

/** Unlike other queries it is never cut short, because the workflow has a copy of the backup to delete. */
export async function queryObjectRestorePlan(
  client: Client,
  request: Request,
  cluster?: AttachedCluster,
): Promise<ObjectRestorePlan> {
  const { zone } = request;
  if (cluster && !(await isTaskQueuePolled(client, zoneQueue(zone), 'activities')))
    throw new ClientError(
      'failed',
      `Cannot restore objects into cluster "${zone}": its Temporal worker is not running`,
      {
        expectation: `"zonewright serve" or "zonewright worker --cluster ${zone}" on ${cluster.host}`,
      },
    );
  if (!cluster && (await queryClusterResources(client, zone)) === undefined)
    throw new ClientError(
      'failed',
      `Cannot restore objects into zone "${zone}": its Temporal worker or its API server is not responding`,
    );
  const type = 'PlanObjectRestore';
  // Under an approval policy, the workflow copies another zone's backup only for a verified user.
  const prove = async (workflowId: string) =>
    (await trySign(client, startSubject({ workflowId, type }, request))).proof;
  const handle = await startQueryWorkflow(client, type, request, 6 * HOUR, prove);
  const outcome = await (handle.result() as Promise<ObjectRestorePlan>).catch((error: unknown) => {
    if (!(error instanceof WorkflowFailedError)) throw error;
    return new ClientError('refused', reasonOf(error.cause));
  });
  await deleteQueryWorkflow(client, handle.workflowId);
  if (outcome instanceof ClientError) throw outcome;
  return outcome;
}

const scopeFlag = (namespace: string | undefined): string =>
  namespace === undefined ? '--all-namespaces' : `--namespace ${namespace}`;

function planText(
  { domain, createdAt }: BackupTarget,
  { backup, startedAt, state, claim, proofs: [proof] }: Backup,
  { zone, sourceZone, namespace }: Request,
  plan: ObjectRestorePlan,
  warnings: readonly string[],
): string {
  const what = namespace === undefined ? 'all Kubernetes objects' : `namespace ${namespace}`;
  const isOtherZone = sourceZone !== zone || claim?.zoneCreatedAt !== createdAt;
  const age = formatDuration(Date.now() - Date.parse(startedAt));
  const { created, overwritten } = plan;
  return [
    `restore ${what} into ${domain}, plan ${plan.hash.slice(0, 12)}`,
    `from      ${backup} of ${claim?.domain ?? sourceZone}, ${age} old`,
    ...(state === 'partly proven'
      ? [`warning   not compared: ${skippedChecksText(proof?.checks ?? [])}`]
      : []),
    ...warnings.map((warning) => `warning   ${warning}`),
    ...objectPlanLines(plan),
    'keeps     objects that exist only in the zone; Events, Leases and Nodes are never restored',
    ...(isOtherZone
      ? [...OTHER_ZONE_NOTES, ACTIVE_AT_ONCE_NOTE]
      : [
          'a backup does not hold the contents of volumes',
          'a Service that is created gets a new cluster IP, even if it declared one',
        ]
    ).map((note) => `note      ${note}`),
    ...(overwritten.count > 0
      ? [
          `first     take and prove a safety backup; restoring it with ${scopeFlag(namespace)} brings back what was overwritten`,
        ]
      : []),
    created.count + overwritten.count > 0
      ? 'an abort does not undo what is already written'
      : 'nothing to restore',
  ].join('\n');
}

function restoredText(result: RestoreObjectsResult): string {
  const { zone, backup, namespace, created, overwritten, unchanged, skipped, failed, safety } = result;
  return [
    `${namespace === undefined ? 'the objects' : `namespace ${namespace}`} of ${backup} restored into ${zone}: ${created} created, ${overwritten} overwritten, ${unchanged} unchanged, ${skipped} skipped`,
    ...(failed.count === 0 ? [] : [`${failed.count} not restored: ${objectListText(failed, '; ')}`]),
    ...(safety === undefined
      ? []
      : [
          `to bring back what was overwritten: zonewright etcd restore ${zone} ${safety} ${scopeFlag(namespace)}`,
        ]),
  ].join('\n');
}
