/** The end of a restore: tries to replace the machines that the zone can work without, and reports what is still broken. */
import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf, truncateMiddle } from '../../domain/failures/failure.ts';
import type { ChildOperation } from '../../domain/operations.ts';
import type { RestorePlan } from '../../domain/plans/etcd/restore.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { readRecordedServices } from '../shared/services.ts';
import { runChildOperationOnce } from '../runtime/child-operations.ts';
import type { Operation } from '../runtime/operation.ts';
import type { Remains } from '../../domain/operations/etcd.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';

async function failureOf(work: Promise<unknown>): Promise<string | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return reasonOf(error);
  }
}

type Report = (key: keyof Remains, text: string) => void;

/** The restore itself is complete by now, so an abort only cuts this part short. */
export async function settleRemains<T extends Remains>(
  operation: Operation,
  plan: RestorePlan,
  bucket: string,
  restored: T,
): Promise<T> {
  let result = restored;
  const report: Report = (key, text) => {
    result = { ...result, [key]: [...(result[key] ?? []), truncateMiddle(text, 1_000)] };
  };
  try {
    await addOptionalMachines(operation, plan, bucket, report);
    await reportRevertedResources(operation, plan, bucket, report);
    const unserved = await whyNotServing(operation, plan.zone, bucket);
    if (unserved) report('problems', unserved);
    for (const machine of await hungWorkers(operation, plan.zone, bucket, result.down))
      report('down', machine);
  } catch (error) {
    if (!isCancellation(error)) throw error;
    report('problems', `an abort skipped the last checks; run "zonewright zone health ${plan.zone}"`);
  }
  return result;
}

async function addOptionalMachines(
  operation: Operation,
  { zone, recovery }: RestorePlan,
  bucket: string,
  report: Report,
): Promise<void> {
  for (const { machine, instanceId } of recovery?.optional ?? []) {
    const id = `restore-${machine}-${zone}`;
    const place = { zone, bucket, machine };
    const child: ChildOperation =
      roleOfMachine(machine) === 'director'
        ? { type: 'NodeJoin', id, what: `join ${machine}`, input: { ...place, role: 'director' } }
        : { type: 'NodeReplace', id, what: `replace ${machine}`, input: { ...place, instanceId } };
    const failure = await failureOf(runChildOperationOnce(operation, child));
    report(failure ? 'down' : child.type === 'NodeJoin' ? 'joined' : 'borders', machine);
    if (failure) report('problems', `cannot ${child.what}: ${failure}`);
  }
}

async function reportRevertedResources(
  operation: Operation,
  { zone, backup }: RestorePlan,
  bucket: string,
  report: Report,
): Promise<void> {
  const changed = await operation.read['recovery.changedResources'](
    { bucket, zone, backup },
    'comparing the resources',
  );
  if (changed.length > 0)
    report(
      'problems',
      `these resources of the zone file are as in the backup: ${changed.join(', ')}; "zonewright zone update FILE --reapply ${changed.join(' ')}" applies them again`,
    );
}

const then = 'the restore ends with a warning';

async function whyNotServing(
  operation: Operation,
  zone: string,
  bucket: string,
): Promise<string | undefined> {
  const names = await operation.read['services.names']({ bucket, zone }, 'listing the services');
  const recorded = await readRecordedServices(operation, { bucket, zone }, names);
  const wanted = names.filter((name) => recorded[name]?.generations.some(({ count }) => count > 0));
  if (wanted.length === 0) return undefined;
  const strength = Object.fromEntries(wanted.map((name) => [name, 1]));
  const wait = { what: 'an instance of every service', giveUpMs: MINUTE, then, zone };
  return failureOf(operation.waitOrThrow['services.routed']({ strength }, wait));
}

/** A node that was ready in the backup keeps that status for a while, whether or not it works. */
async function hungWorkers(
  operation: Operation,
  zone: string,
  bucket: string,
  known: readonly string[] = [],
): Promise<string[]> {
  const all = await operation.read['manifest.workers'](
    { bucket, key: manifestKey(zone) },
    'listing the worker nodes',
  );
  const workers = Object.entries(all).filter(([machine]) => !known.includes(machine));
  const wait = { what: 'the nodes to be ready', giveUpMs: 10_000, then, zone };
  const late = await failureOf(
    operation.waitOrThrow['nodes.ready']({ instanceIds: workers.map(([, id]) => id) }, wait),
  );
  return workers.filter(([, id]) => late?.includes(`${id}:`)).map(([machine]) => machine);
}
