/** The steps that RecoverZone and RecoveryDrill share: everything between an empty zone and services that answer. */
import { log, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { RestoreObjectsResult } from '../../domain/objects/summary.ts';
import { chunksOf } from '../../domain/pagination.ts';
import type { RecoveryOutline } from '../../domain/plans/recovery/recover.ts';
import type { RecoveryReport } from '../../domain/recovery/report.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { runChildOperation } from '../runtime/child-operations.ts';
import type { Operation } from '../runtime/operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

/** The number of services or secrets that one activity checks. */
const CHECK_BATCH = 50;

export interface RebuildOptions {
  readonly bucket: string;
  /** Creates the empty zone. */
  readonly create: () => Promise<unknown>;
  /** Restores the objects so that they cannot act on the source zone's cloud resources. */
  readonly isolated?: true;
}

/**
 * Fails, without a question, unless KMS can decrypt the backup's encryption key, and the secrets and Kubernetes manifests of
 * its services.
 */
export async function assertKeysOpen(
  operation: Operation,
  { sourceZone: zone, backup, secrets }: RecoveryOutline,
): Promise<void> {
  const summary = "checking the backup's encryption key and the secrets of its services";
  const options = { ...SHORT_ACTIVITY_OPTIONS, summary };
  const check = async () => {
    await scheduleReadOnlyActivity['recovery.keyOpens']({ zone, backup }, options);
    for (const batch of chunksOf(secrets, CHECK_BATCH))
      await scheduleReadOnlyActivity['secrets.open']({ secrets: batch }, options);
  };
  await operation.asStep('checks/keys', check, summary);
}

/** Creates the zone, fills it from the backup, and waits until its services answer. */
export async function rebuildZone(
  operation: Operation,
  plan: RecoveryOutline,
  { bucket, create, isolated }: RebuildOptions,
): Promise<RecoveryReport> {
  const { zone, sourceZone, backup, backupStartedAt, services, mapRegistry } = plan;
  const startedAt = Date.now();
  await create();
  const createdAt = Date.now();
  // Objects come first: a service may need a restored database or ConfigMap to pass its health check, whereas a
  // restored workload that needs a service is restarted by Kubernetes until that service is up.
  const restored = await runChildOperation(operation, {
    type: 'RestoreObjects',
    id: `restore-objects-${zone}`,
    what: `restore the Kubernetes objects of ${sourceZone} in ${zone}`,
    input: {
      zone,
      bucket,
      backup,
      sourceZone,
      isNewZone: true,
      ...(isolated && { isolated }),
      ...(mapRegistry && { mapRegistry }),
    },
  });
  const { created, overwritten, failed } = restored as RestoreObjectsResult;
  const restoredAt = Date.now();
  if (services.length > 0) {
    await startServices(operation, plan, bucket);
    await checkServices(operation, plan);
  }
  const endedAt = Date.now();
  return {
    zone,
    sourceZone,
    backup,
    backupStartedAt,
    objects: { restored: created + overwritten, refused: failed.count },
    answered: services.filter(({ request }) => request !== undefined).map(({ service }) => service),
    routed: services.filter(({ request }) => request === undefined).map(({ service }) => service),
    recoveryMs: endedAt - startedAt,
    phasesMs: {
      zone: createdAt - startedAt,
      objects: restoredAt - createdAt,
      services: endedAt - restoredAt,
    },
  };
}

async function startServices(
  operation: Operation,
  { zone, sourceZone }: RecoveryOutline,
  bucket: string,
): Promise<void> {
  const services = await operation.mutate['recovery.services'](
    { bucket, operation: operation.id },
    `reading the services of ${sourceZone}`,
  );
  await runChildOperation(operation, {
    type: 'ApplyServices',
    id: `services-${zone}`,
    what: `start the services of ${sourceZone} in ${zone}`,
    // The zone has no traffic yet, so a metric gate would have nothing to measure.
    input: { zone, bucket, services, options: { soakSeconds: 0, skipGate: true } },
  });
}

async function checkServices(operation: Operation, { zone, services }: RecoveryOutline): Promise<void> {
  const what = `the services of ${zone} to answer through its router`;
  const wait = { what, zone, giveUpMs: 5 * MINUTE };
  const check = async () => {
    for (const batch of chunksOf(services, CHECK_BATCH)) {
      const strength = Object.fromEntries(batch.map(({ service, instances }) => [service, instances]));
      await operation.waitFor['services.routed']({ strength }, wait);
      const requests = batch.flatMap(({ service, request }) => (request ? [{ service, ...request }] : []));
      if (requests.length > 0) await operation.waitFor['services.answer']({ requests }, wait);
    }
  };
  await operation.asStep('check services', check, `waiting for ${what}`);
}

/** Runs `body` with the backup pinned, so that retention cannot delete it before its objects are restored. */
export async function withBackupPinned<T>(
  operation: Operation,
  { sourceZone: zone, backup }: RecoveryOutline,
  bucket: string,
  body: () => Promise<T>,
): Promise<T> {
  const pin = { bucket, zone, backup, operation: operation.id };
  try {
    await operation.mutate['recovery.pin']({ ...pin, at: new Date().toISOString() }, `pinning ${backup}`);
    return await body();
  } finally {
    await operation.mutateNonCancellable['recovery.unpin'](pin, `unpinning ${backup}`, {
      giveUpMs: 5 * MINUTE,
    }).catch((error: unknown) => {
      if (!(error instanceof TemporalFailure)) throw error;
      // A pin that stays only keeps one backup longer, and "etcd backups" shows it.
      log.error('Cannot unpin the backup', { backup, error });
    });
  }
}
