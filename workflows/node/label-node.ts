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

/** Labels a node, then writes it down, since services are placed by what the manifest says of groups. */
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

/** What an approved change of one node's labels does. */
export async function relabel(operation: Operation, manifest: Ledger, plan: LabelPlan): Promise<void> {
  const { zone, machine, node, instanceId, labels } = plan;
  const wanted = { node, instanceId, keys: Object.keys(labels) };
  const before = await operation.look('node.labels', wanted, `looking how ${machine} is labelled`, zone);
  await applyPlan(operation, [labelStep(plan, before)]);
  await operation.pastReturn(`${machine} has its labels`, async () => {
    manifest.note(plan.admission);
    await manifest.written();
  });
}
