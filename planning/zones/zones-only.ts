/** Refuses an attached cluster wherever a zone is needed. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { assertContextHasDomain, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import {
  ATTACHED_CLUSTER_OPERATIONS,
  isAttachedClusterName,
  attachedClusterKey,
  attachedClusterSchema,
} from '../../domain/attached-cluster.ts';
import type { OperationType } from '../../domain/operations.ts';
import type { RequestDependencies } from '../sources.ts';
import { readDocument } from '../../connections/zone-store.ts';

/** @throws {ClientError} if a cluster with this name is or was attached */
export async function refuseAttachedCluster(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  name: string,
): Promise<void> {
  if (!isAttachedClusterName(name)) return;
  const record = { bucket, key: attachedClusterKey(name) };
  // Ignore read errors: the caller fails anyway, and this lookup only improves the error message.
  const cluster = await readDocument(aws, record, attachedClusterSchema, 'attached cluster').catch(
    () => undefined,
  );
  if (cluster === undefined) return;
  const [what, commands] =
    cluster.state === 'attached'
      ? [
          'an attached cluster, which zonewright only backs up',
          '"etcd backup", "etcd backups", "etcd prove", "etcd restore --namespace"',
        ]
      : ['a detached cluster, of which zonewright only has backups', '"etcd backups"'];
  throw new ClientError(
    'refused',
    `Cannot use "${name}" as a zone: it is ${what}; its machines, certificates and services are managed elsewhere`,
    {
      expectation: `a zone; for this cluster use ${commands}, or "etcd restore --whole-cluster"`,
    },
  );
}

/** The fields of short inputs that name a zone. */
export interface NamedZones {
  readonly zone?: string;
  readonly fromZone?: string;
  /** `ZONE` or `ZONE/BACKUP`. */
  readonly fromBackup?: string;
}

/** @throws {ClientError} if the operation needs a zone, but gets an attached cluster or a context that can have no zones */
export async function assertOperationHasZones(
  sources: RequestDependencies,
  type: OperationType,
  { zone, fromZone, fromBackup }: NamedZones,
): Promise<void> {
  const servesClusters = ATTACHED_CLUSTER_OPERATIONS.some((one) => one === type);
  if (servesClusters && isAttachedClusterName(zone ?? '')) return;
  const context = contextIfLoadable(sources);
  if (context === undefined) return;
  for (const name of [zone, fromZone, fromBackup?.split('/')[0]])
    if (name !== undefined && isAttachedClusterName(name))
      await withAws(context, (aws) => refuseAttachedCluster(aws, context.store.bucket, name));
  assertContextHasDomain(context);
}

/** The CLI loads its context on first use, so that an operation reports mistakes in its files even if no context exists. */
function contextIfLoadable(sources: RequestDependencies): ZonewrightContext | undefined {
  try {
    return sources.context;
  } catch {
    return undefined;
  }
}
