/**
 * LabelNode: changes the labels of one node.
 *
 * 1. Set the labels on the Node object. Undo: restore the previous values.
 * 2. Commit point: record them in the manifest, which service placement reads.
 */
import { operations } from '../../domain/operations.ts';
import { labelsText, labelStep, type LabelPlan } from '../../domain/zone/operations/label.ts';
import { approve } from '../runtime/approval.ts';
import { planned } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan, type Ledger } from '../runtime/steps.ts';
import { zoneParts } from '../manifest/manifest.ts';
import type { Operation } from '../runtime/operation.ts';

export interface LabelNodeResult {
  readonly zone: string;
  readonly machine: string;
  readonly labels: Readonly<Record<string, string | null>>;
}

export const labelNode = (raw: unknown): Promise<LabelNodeResult> =>
  runOperation(operations.LabelNode, raw, async (operation, input) => {
    const plan = await planned(operation, 'LabelNode', input);
    const { zone, machine, labels } = plan;
    await approve(
      operation,
      plan.hash,
      `label ${machine} of ${plan.domain}: ${labelsText(labels)}`.slice(0, 300),
    );
    const manifest = zoneParts(operation, input);
    await manifest.hold();
    await relabel(operation, manifest, plan);
    return { zone, machine, labels };
  });

/** Applies an approved label change to one node. */
export async function relabel(operation: Operation, manifest: Ledger, plan: LabelPlan): Promise<void> {
  const { zone, machine, node, instanceId, labels } = plan;
  const wanted = { node, instanceId, keys: Object.keys(labels) };
  const before = await operation.read['node.labels'](wanted, `reading the labels of ${machine}`, zone);
  await applyPlan(operation, [labelStep(plan, before)]);
  await operation.pastReturn(`${machine} is relabelled`, async () => {
    manifest.note(plan.admission);
    await manifest.written();
  });
}
