import { ApplicationFailure, isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { BackupOrigin } from '../../domain/etcd/backup.ts';
import { operations } from '../../domain/operations.ts';
import { mustRef } from '../../domain/plan.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { ZONE_KINDS, type Kind } from '../../domain/resources/index.ts';
import { machineFolder } from '../../domain/zone/layout/machine-names.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { haltStep, revisionBump, type RestorePlan } from '../../domain/zone/operations/restore.ts';
import { approve } from '../runtime/approval.ts';
import { failLeftover } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { planned } from '../runtime/plan.ts';
import { declined } from '../runtime/questions.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan, type Ledger } from '../runtime/steps.ts';
import { unwind } from '../runtime/undo.ts';
import { zoneParts } from '../manifest/manifest.ts';
import { purgeEvidence, undoOfPart } from '../manifest/resources.ts';
import { backUp, keepBackup } from './etcd-backup-restore.ts';
import { prove } from './proof.ts';
import { restoredDiscovery } from './restore-discovery.ts';
import { zoneWorks } from './restore-health.ts';

export interface EtcdRestoreResult {
  readonly zone: string;
  readonly backup: string;
  readonly director: { readonly machine: string; readonly instanceId: string };
  readonly replaced: string;
  /** The backup of what was there before; absent where there was no etcd to back up. */
  readonly safety?: string;
  /** Revision that the restored etcd had when it was looked at. */
  readonly revision: string;
}

const PASSING: readonly Kind[] = ['instance-halt', 'snapshot-copy'];

/**
 * Brings a zone's etcd back from a proven backup on a fresh director. Until the zone works again the old director is
 * only halted: whatever ends the restore before that starts it again.
 */
export const etcdRestore = (raw: unknown): Promise<EtcdRestoreResult> =>
  runOperation(operations.EtcdRestore, raw, async (operation, input) => {
    const plan = await planned(operation, 'EtcdRestore', input);
    await approve(operation, plan.hash, `restore etcd of ${plan.domain} from ${plan.backup}`);
    const { zone, domain, zoneCreatedAt } = plan;
    const safety = await saveWhatIsThere(operation, { zone, domain, zoneCreatedAt }, input);
    const left = safety === undefined ? undefined : await leaveMark(operation, input.zone);
    const bumpRevision = revisionBump(plan.snapshot, [...plan.seen, left?.revision ?? '0'], Date.now());
    const manifest = zoneParts(operation, input, plan.steps);
    await manifest.hold();
    const made = await applyPlan(operation, await stepsNow(operation, plan, bumpRevision), {
      refs: new Map(Object.entries(plan.uses)),
      ledger: withoutPassing(manifest),
    });
    const discovery = await restoredDiscovery(operation, input);
    const { machine } = plan;
    const instanceId = mustRef(made, instanceStep(machine.name));
    const restored = { instanceId, mark: left?.mark, seed: discovery.seed };
    const { revision } = await zoneWorks(operation, input, plan, restored);
    await discovery.works();
    keepBackup(operation);
    await removeCopy(operation);
    await removeOld(operation, input, plan, manifest);
    return {
      zone: input.zone,
      backup: plan.backup,
      director: { machine: machine.name, instanceId },
      replaced: plan.old.instanceId,
      ...(safety === undefined ? {} : { safety }),
      revision,
    };
  });

/** What is there only until the zone works again is no part of it. */
const withoutPassing = (ledger: Ledger): Ledger => ({
  ...ledger,
  begin: async (begun) => {
    if (!PASSING.includes(begun.kind)) await ledger.begin(begun);
  },
  note: (made) => {
    if (!PASSING.includes(made.kind)) ledger.note(made);
  },
});

/** A director that stands still already is not halted, so that giving up does not start it. */
async function stepsNow(
  operation: Operation,
  { steps: planned, old }: RestorePlan,
  bumpRevision: number,
): Promise<RestorePlan['steps']> {
  const { instanceId, machine } = old;
  // Only now is it known which revisions the etcd that is replaced has had.
  const steps = planned.map((step) =>
    step.kind === 'snapshot-copy' ? { ...step, plan: { ...step.plan, bumpRevision } } : step,
  );
  const { state } = await operation.look('instance.look', { instanceId }, `looking at ${machine}`);
  if (state === 'running' || state === 'pending') return steps;
  const halt = haltStep(machine);
  return steps
    .filter(({ step }) => step !== halt)
    .map((step) => ({ ...step, after: (step.after ?? []).filter((name) => name !== halt) }));
}

// What a restore takes away once the zone works again.

const NO_RETURN = 'the director that was replaced is being terminated';

/** All that is in etcd lies in it; once the member has begun nobody needs it. */
async function removeCopy(operation: Operation): Promise<void> {
  const stuck = await operation.undoNow('snapshot-copy');
  if (stuck.length > 0)
    throw ApplicationFailure.nonRetryable('Cannot remove the copy of the snapshot', 'Leftover');
}

/** What is left of the old director: its machine, what it was given, and what it wrote. */
async function removeOld(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  { old }: RestorePlan,
  manifest: ReturnType<typeof zoneParts>,
): Promise<void> {
  const wanted = { bucket, key: manifestKey(zone), prefixes: [machineFolder(old.machine)] };
  const parts = await operation.look('manifest.parts', wanted, `reading the parts of ${old.machine}`);
  // What it was of an etcd went with that etcd.
  const left = parts.filter(({ kind }) => !(ZONE_KINDS as readonly Kind[]).includes(kind));
  await operation.pastReturn(NO_RETURN, async () => {
    await operation.orDecide(`removing ${old.machine}`, async () => {
      const stuck = await unwind(
        // The machine first: what it was given lies in its way.
        left.map((part) => undoOfPart(part, part.kind === 'instance' ? 2 : 1, zone)),
        operation,
      );
      if (stuck.length > 0) throw failLeftover(operation, stuck, []);
    });
    await manifest.forget(parts.map(({ step }) => step));
    await purgeEvidence(operation, zone, parts);
  });
}

/** How long an etcd may be silent before it is taken for dead. */
const DEAD_MS = 2 * MINUTE;

/** A proven backup of what there is now; where nothing answers, a person says whether to go on without one. */
async function saveWhatIsThere(
  operation: Operation,
  origin: BackupOrigin,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
): Promise<string | undefined> {
  const silent = await silence(operation, zone);
  if (silent === undefined) {
    await backUp(operation, origin, bucket, 60 * MINUTE);
    await operation.orDecide('proof', () =>
      operation.asStep(
        'proof',
        () => prove(operation, { bucket, zone, backup: operation.id }, 60 * MINUTE),
        'proving the safety backup',
      ),
    );
    return operation.id;
  }
  const choice = await operation.ask({
    id: 'no-safety-backup',
    text: `etcd of ${origin.domain} does not answer (${silent}), so what is in it cannot be backed up first. Restore all the same?`.slice(
      0,
      500,
    ),
    choices: ['restore', 'abort'],
    default: 'abort',
  });
  if (choice !== 'restore') throw declined('Nothing is restored over an etcd that could not be backed up');
  return undefined;
}

/** Why etcd does not answer; `undefined` when it does. */
async function silence(operation: Operation, zone: string): Promise<string | undefined> {
  const what = 'etcd to answer, so that what is in it can be backed up';
  const then = 'you are asked whether to go on';
  try {
    await operation.within('etcd.answers', {}, { what, then, giveUpMs: DEAD_MS, zone });
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return reasonOf(error);
  }
}

/** Written after every backup that can be restored: the restored etcd must not have it. */
const leaveMark = (operation: Operation, zone: string) =>
  operation.act('etcd.mark', { mark: operation.id }, 'marking the etcd of now', zone);
