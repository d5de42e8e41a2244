import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { machineFolders, type DestroyStep } from '../../domain/zone/operations/destroy.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import type { ActInput, LookResult } from '../runtime/activities.ts';
import { approve } from '../runtime/approval.ts';
import { failLeftover } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { undoOfPart } from '../manifest/resources.ts';
import { clusterMadeBy } from '../runtime/cluster-resources.ts';
import { failureType } from '../runtime/failure-types.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { goOn, sumUp } from '../runtime/continue-as-new.ts';
import { sweep, unwind } from '../runtime/undo.ts';

export interface DestroyZoneResult {
  readonly zone: string;
  readonly removed: number;
  /** What its cluster has made and did not delete: it stays in the account. */
  readonly left?: string;
}

/** Parts undone at the same time, at most; keeps payloads small for a zone of any size. */
const BATCH = 20;

type Found = LookResult<'manifest.summary'> & { readonly left?: string };

/** Destroys a zone from its manifest alone, in the reverse order of its plan, and proves that nothing is left. */
export const destroyZone = (raw: unknown): Promise<DestroyZoneResult> =>
  runOperation(operations.DestroyZone, raw, async (operation, { zone, bucket }) => {
    const name = { bucket, key: manifestKey(zone) };
    const change = () => ({ ...name, operation: operation.id, at: new Date().toISOString() });
    const found = (operation.left as Found | undefined) ?? (await begin(operation, change));
    for (;;) {
      const wanted = { ...name, limit: BATCH };
      const next = await operation.look('manifest.nextToGo', wanted, 'reading what is left');
      if (next.length === 0) break;
      await unmake(operation, found, next);
      const prefixes = machineFolders(zone, next);
      if (prefixes.length > 0)
        await operation.act('store.purge', { zone, prefixes }, 'deleting what its machines wrote');
      const steps = next.map(({ step }) => step);
      const summary = `writing the manifest (${steps.length} parts less)`;
      await operation.act('manifest.forget', { ...change(), steps }, summary);
      sumUp(operation, `the destruction of ${found.domain} has begun`);
      await goOn(operation, found);
    }
    const left = await sweep(
      { zone, environment: found.environment },
      { kept: new Set(found.kept), undos: [] },
      operation,
    );
    if (left.length > 0) throw failLeftover(operation, [], left);
    const closed = { ...change(), steps: [], state: 'destroyed' } as const;
    await operation.act('manifest.forget', closed, 'closing the manifest');
    operation.zoneEnds();
    return { zone, removed: found.parts, ...(found.left === undefined ? {} : { left: found.left }) };
  });

/** Has the destruction approved, and takes the zone over for it. */
async function begin(
  operation: Operation,
  change: () => Omit<ActInput<'manifest.hold'>, 'state'>,
): Promise<Found> {
  const { bucket, key } = change();
  const found = await operation.look('manifest.summary', { bucket, key }, 'reading the manifest');
  await approve(operation, found.destroyHash, `destroy zone ${found.domain}`);
  // No abort interrupts it: only what is known to be written is written back.
  await operation.mustAct('manifest.hold', { ...change(), state: 'destroying' }, 'taking the zone over');
  operation.afterFailure(async () => {
    if (operation.hasKept) return;
    const before = { ...change(), made: [], state: found.state };
    await operation.mustAct('manifest.note', before, `writing that the zone is ${found.state} as before`);
  });
  const left = await release(operation, found);
  return { ...found, ...(left === undefined ? {} : { left }) };
}

/**
 * What its cluster has made goes first: once its machines are gone, nobody knows of it any more.
 *
 * @returns what stays in the account, as a person reads it; nothing where all is gone
 */
async function release(operation: Operation, { zone, domain }: Found): Promise<string | undefined> {
  // Machines that are gone have no say in their destruction.
  const { volumes = 0, loadBalancers = 0, kept } = (await clusterMadeBy(zone)) ?? {};
  if (volumes + loadBalancers === 0) return undefined;
  await operation.gate();
  begins(operation, domain);
  const what = `the cluster of ${zone} to delete its load balancers and volumes`;
  for (let round = 1; ; round++) {
    try {
      await operation.within('cluster.released', {}, { zone, what, giveUpMs: 10 * MINUTE });
      return kept;
    } catch (error) {
      const isOver = isCancellation(error) || failureType(error) === 'Fenced';
      if (!(error instanceof TemporalFailure) || isOver) throw error;
      const because = reasonOf(error);
      if ((await mayStay(operation, round, because)) === 'leave')
        return [kept, because].filter(Boolean).join('; ');
    }
  }
}

/** One dead machine, or a controller that does not run, keeps no zone from being destroyed. */
async function mayStay(operation: Operation, round: number, because: string): Promise<string> {
  if (operation.onFailure !== 'ask') return 'leave';
  const question = {
    id: `released-${round}`,
    text: `${because}. Wait on, or leave it in the account?`,
    choices: ['wait', 'leave'],
    default: 'leave',
  };
  return operation.ask(question, Math.min(operation.input.questionDeadlineMs, HOUR));
}

const begins = (operation: Operation, domain: string): void => {
  if (!operation.hasKept) operation.keep(`the destruction of ${domain} has begun`);
};

async function unmake(
  operation: Operation,
  { zone, domain }: Found,
  steps: readonly DestroyStep[],
): Promise<void> {
  const entries = steps.map((part) => undoOfPart(part, 0, zone));
  await operation.gate();
  begins(operation, domain);
  const stuck = await unwind(entries, operation);
  if (stuck.length > 0) throw failLeftover(operation, stuck, []);
}
