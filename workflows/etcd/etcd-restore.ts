import { operations } from '../../domain/operations.ts';
import { mustRef } from '../../domain/plan.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { instanceStep } from '../../domain/zone/machine-steps.ts';
import { haltStep, revisionBump, type RestorePlan } from '../../domain/zone/restore.ts';
import { approve } from '../frame/approval.ts';
import { keepBackup } from './etcd-backup-restore.ts';
import { restoredDiscovery } from './restore-discovery.ts';
import { zoneWorks } from './restore-gates.ts';
import { removeCopy, removeOld } from './restore-leftovers.ts';
import { leaveMark, saveWhatIsThere } from './restore-safety.ts';
import { zoneParts } from '../manifest/manifest.ts';
import type { Operation } from '../frame/operation.ts';
import { planned } from '../frame/plan.ts';
import { runOperation } from '../frame/run-operation.ts';
import { applyPlan, type Ledger } from '../frame/steps.ts';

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
