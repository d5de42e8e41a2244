/**
 * LabelNode: changes the labels of one node.
 *
 * 1. Set the labels on the Node object. Undo: restore the previous values.
 * 2. Commit point: record them in the manifest, which service placement reads.
 */
import { operations } from '../../domain/operations.ts';
import { labelsText, nodeLabelChangeStep, type LabelPlan } from '../../domain/plans/node/label.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan, type StepRecorder } from '../runtime/steps.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import type { LabelNodeResult } from '../../domain/operations/node.ts';

export const labelNode = (raw: unknown): Promise<LabelNodeResult> =>
  runOperation(operations.LabelNode, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'LabelNode', input);
      const action = `label ${plan.machine} of ${plan.domain}: ${labelsText(plan.labels)}`;
      return { plan, hash: plan.hash, action: action.slice(0, 300) };
    },

    async apply(operation, input, plan) {
      const { zone, machine, labels } = plan;
      const manifest = createManifestEditor(operation, input);
      await manifest.hold();
      await relabelNode(operation, manifest, plan);
      return { zone, machine, labels };
    },
  });

/** Applies an approved label change to one node. */
export async function relabelNode(
  operation: Operation,
  manifest: StepRecorder,
  plan: LabelPlan,
): Promise<void> {
  const { zone, machine, node, instanceId, labels } = plan;
  const wanted = { node, instanceId, keys: Object.keys(labels) };
  const before = await operation.read['node.labels'](wanted, `reading the labels of ${machine}`, zone);
  await applyPlan(operation, [nodeLabelChangeStep(plan, before)]);
  await operation.passCommitPoint(`${machine} is relabelled`, async () => {
    manifest.note(plan.admission);
    await manifest.written();
  });
}
