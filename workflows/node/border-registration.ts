/** Registers a border in service discovery later, because discovery runs on the directors and they were down when it started. */
import { borderKey } from '../../domain/discovery/keys.ts';
import { resolveOutputs, type PlannedStep, type Refs } from '../../domain/plan.ts';
import { discoveryMember } from '../../domain/resources/discovery-member.ts';
import type { ManifestEntry } from '../../domain/zone/manifest.ts';
import { catchUp } from '../manifest/catch-up.ts';
import type { Operation } from '../frame/operation.ts';
import type { Ledger } from '../frame/steps.ts';
import { routerAnswers } from './border.ts';

interface Deferred {
  /** The step that would register the new machine. */
  readonly step: PlannedStep;
  readonly made: Refs;
  /** The manifest's entry for the old machine, if it was ever registered. */
  readonly replaced: ManifestEntry | undefined;
}

/**
 * Changes only the manifest: its entry names the new machine, so that a restore registers that one. The replaced machine is kept
 * under `former`, in case the directors come back with their data.
 */
export async function deferRegistration(
  operation: Operation,
  manifest: Ledger,
  { step: { step, kind, name, plan: planned }, made, replaced }: Deferred,
): Promise<void> {
  const { environment, zone } = operation.input;
  const plan = discoveryMember.plan.parse(resolveOutputs(planned, made));
  const deferred = {
    step,
    kind,
    owner: { environment, zone, operation: operation.id, step, incarnation: 1, name },
    plan,
    former: replaced === undefined ? [] : [...(replaced.former ?? []), replaced.plan],
    ref: { id: borderKey(plan.instanceId) },
  };
  manifest.note(deferred);
  await manifest.written();
}

/** Removes from discovery the machines that were replaced while the directors were down. */
export const deregisterFormer = (operation: Operation, zone: string, entry: ManifestEntry): Promise<void> =>
  catchUp(operation, zone, 'forget', {
    step: `${entry.step}/former`,
    kind: 'discovery-member',
    summary: 'deregistering replaced borders',
    plans: (entry.former ?? []).map((plan) => discoveryMember.plan.parse(plan)),
  });

export async function registerBorder(
  operation: Operation,
  manifest: Ledger,
  { zone }: { readonly zone: string },
  entry: ManifestEntry,
): Promise<void> {
  const { step, kind, owner } = entry;
  const plan = discoveryMember.plan.parse(entry.plan);
  const { machine, instanceId } = plan;
  await deregisterFormer(operation, zone, entry);
  await catchUp(operation, zone, 'add', {
    step,
    kind: 'discovery-member',
    summary: `registering ${machine} in service discovery`,
    plans: [plan],
  });
  await routerAnswers(operation, { zone, machine }, instanceId);
  manifest.note({ step, kind, owner, plan, ref: { id: borderKey(instanceId) } });
  await manifest.written();
}
