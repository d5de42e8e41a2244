/** Machines that are added to an active zone, by whichever operation. */
import { MINUTE } from '../../domain/durations.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { mustRef, type Refs } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/zone/operations/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import type { Wave } from '../../domain/zone/operations/waves.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan, type Ledger } from '../runtime/steps.ts';
import { zoneParts } from './manifest.ts';

/** Events that a run may have before it begins a wave. */
export const BEFORE_WAVE = 300;

/**
 * Joins workers at the same time. None takes work before a pod has answered on each.
 *
 * @param hash of the plan that they are part of
 * @param refs parts of the zone that their steps use
 */
export async function joinWave(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  { machines, steps, hash }: Wave & { readonly hash: string },
  refs: Refs,
): Promise<void> {
  await zoneAnswers(operation, place.zone);
  await joinBy(operation, place, { steps, refs }, (made) =>
    operation.together(...machines.map((machine) => () => podAnswers(operation, { machine, hash }, made))),
  );
  operation.keep(`${machines.map(({ name }) => name).join(', ')} have joined`);
}

/** The course of every join: all steps but admissions, then the gate, and only then do nodes take work. */
export async function joinBy<T>(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  { steps, refs }: Pick<Wave, 'steps'> & { readonly refs: Refs },
  gate: (made: Refs, ledger: Ledger) => Promise<T>,
): Promise<T> {
  const ledger = zoneParts(operation, place, steps);
  await ledger.hold();
  const { last = [], first = [] } = Object.groupBy(steps, ({ kind }) =>
    kind === 'node-admission' ? 'last' : 'first',
  );
  const made = await applyPlan(operation, first, { ledger, refs });
  const passed = await gate(made, ledger);
  await applyPlan(operation, last, { ledger, refs: made });
  return passed;
}

/** Before a machine is paid for: somebody must be there who can say that it has joined. */
export const zoneAnswers = (operation: Operation, zone: string) =>
  operation.waitFor(
    'apiserver.ready',
    {},
    {
      what: 'the API server to be ready',
      giveUpMs: 10 * MINUTE,
      progressMs: MINUTE,
      zone,
    },
  );

/** The gate of a worker: its node is ready, and a pod on this very node answers the border by the new routes. */
export async function podAnswers(
  operation: Operation,
  { machine, hash }: Pick<JoinPlan, 'machine' | 'hash'>,
  refs: Refs,
) {
  const { zone } = operation.input;
  const instanceId = mustRef(refs, instanceStep(machine.name));
  if (machine.role !== 'worker' || zone === undefined) return undefined;
  const node = nodeName({ instanceId, role: machine.role });
  await operation.waitFor('node.ready', { node, instanceId }, { what: `node ${node} to be ready`, zone });
  const probe = { name: `join-${machine.name}-${hash.slice(0, 8)}` };
  operation.afterFailure(async ({ kept }) => {
    if (!kept) await operation.mustAct('pod.remove', probe, 'removing the pod that was to answer', { zone });
  });
  const answered = await operation.waitFor(
    'pod.answers',
    { ...probe, node },
    { what: `a pod on ${machine.name} to answer`, zone },
  );
  await operation.act('pod.remove', probe, 'removing the pod that answered', zone);
  return answered;
}
