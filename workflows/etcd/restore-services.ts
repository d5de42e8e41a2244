/** Makes the records and routes of a zone's services follow its restored cluster. */
import type { BackupName } from '../../activities/cloud/store/backups.ts';
import { chunksOf } from '../../domain/pagination.ts';
import { generationsOf, type RecordedService } from '../../domain/services/state/record.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { committedVersionOf } from '../../domain/services/state/committed.ts';
import { splitForCommittedVersion } from '../../domain/services/state/restored.ts';
import { applyMissedChangesToEtcd } from '../shared/catch-up.ts';
import { readRecordedServices, readServicesInBatches } from '../shared/services.ts';
import { runChildOperation } from '../runtime/child-operations.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { isRouted } from '../../domain/services/spec/without-deployment.ts';

const BATCH = 10;
const recordedBy = new WeakSet<Operation>();

/**
 * A backup holds the pods of an unfinished roll, but not its traffic split. Call this before the routers load the new
 * discovery etcd. There is no undo, because rolling back the restore discards that etcd.
 */
export async function routeToCommittedVersions(operation: Operation, source: BackupName): Promise<void> {
  const { zone } = source;
  const names = await operation.read['recovery.serviceNames'](source, 'listing the services of the backup');
  const found = await readServicesInBatches(names, (services) =>
    operation.read['services.look']({ services }, 'describing the restored services', zone),
  );
  for (const [service, { generations }] of Object.entries(found)) {
    if (generations.length < 2) continue;
    const { [service]: recorded } = await operation.read['recovery.serviceRecords'](
      { ...source, running: { [service]: generationsOf(generations) } },
      `reading ${service} from the backup`,
    );
    const split = recorded && splitForCommittedVersion(recorded);
    if (!split) continue;
    const step: PlannedStep = {
      step: `services/${service}/traffic`,
      kind: 'service-traffic',
      name: `${zone}-${service}`,
      summary: `routing ${service} to its last committed version`,
      plan: { service, ...split },
      shared: true,
    };
    await applyPlan(operation, [step]);
  }
}

/** Has no undo. Returns the services that were being rolled when the backup was taken. */
export async function recordRestoredServices(operation: Operation, source: BackupName): Promise<string[]> {
  const names = await operation.read['recovery.serviceNames'](source, 'listing the services of the backup');
  const all: [string, RecordedService | null][] = [];
  for (const batch of chunksOf(names, BATCH))
    all.push(...Object.entries(await recordBatch(operation, source, batch)));
  // Removals come first, because they can free a port or a host name.
  for (const [service, one] of all)
    if (one === null || !isRouted(one))
      await operation.mutate['service.undefine'](
        { service },
        `removing ${service} from the routers`,
        source.zone,
      );
  await applyMissedChangesToEtcd(operation, source.zone, 'add', {
    step: 'services/definitions',
    kind: 'service-definition',
    summary: 'routing to the restored services',
    plans: all.flatMap(([service, one]) =>
      one && isRouted(one) ? { service, definition: one.definition } : [],
    ),
  });
  await applyMissedChangesToEtcd(operation, source.zone, 'add', {
    step: 'services/placements',
    kind: 'service-placement',
    summary: 'placing the restored services',
    plans: all.flatMap(([service, one]) => (one?.placement ? { service, placement: one.placement } : [])),
  });
  recordedBy.add(operation);
  return all.flatMap(([service, one]) => (one && one.generations.length > 1 ? service : []));
}

/** The cluster stays restored after an abort, so its records must follow all the same. */
export function recordServicesAfterFailure(operation: Operation, source: BackupName): void {
  operation.afterFailure(async () => {
    if (!recordedBy.has(operation))
      await operation.despiteEnding(() => recordRestoredServices(operation, source));
  });
}

async function recordBatch(
  operation: Operation,
  source: BackupName,
  names: readonly string[],
): Promise<Readonly<Record<string, RecordedService | null>>> {
  const { bucket, zone, backup } = source;
  const at = new Date().toISOString();
  const found = await operation.read['services.look'](
    { services: names },
    'describing the restored services',
    zone,
  );
  const running = Object.fromEntries(
    Object.entries(found).map(([service, { generations }]) => [service, generationsOf(generations)]),
  );
  const records = await operation.read['recovery.serviceRecords'](
    { ...source, running },
    'reading the services of the backup',
  );
  const services = Object.fromEntries(
    Object.entries(records).map(([service, one]) => [
      service,
      one && { ...one, operation: operation.id, at },
    ]),
  );
  const { actor, actorName = actor } = operation.input;
  const revisedBy = { actor: actorName, reason: `restored from ${backup}` };
  await operation.mutate['services.note'](
    { bucket, zone, at, services, revisedBy },
    'recording the restored services',
  );
  return services;
}

/** Returns half-rolled services to their last committed version. */
export async function endInterruptedRolls(
  operation: Operation,
  { bucket, zone }: BackupName,
  services: readonly string[],
): Promise<void> {
  const recorded = await readRecordedServices(operation, { bucket, zone }, services);
  for (const [service, one] of Object.entries(recorded))
    await operation.skippable(`returning ${service} to one version`, () =>
      runChildOperation(operation, {
        type: 'RollingServiceUpdate',
        id: `restore-service-${service}-${zone}`,
        what: `return ${service} to its last committed version`,
        input: {
          zone,
          bucket,
          service,
          spec: committedVersionOf(one).spec,
          restart: true,
          options: { rollback: true },
        },
      }),
    );
}
