import { output, type PlannedStep } from '../../plan.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { instanceStep, plannedNodeName, kubernetesNodeStepId } from './machine-steps.ts';

/**
 * Adds a step that waits for the instance's Kubernetes Node to appear before it is made schedulable. A rollback deletes
 * the Node last, after the instance is terminated, because a running kubelet would register it again.
 */
export function withKubernetesNodeStep(
  layout: ZoneLayout,
  machine: MachinePlan,
  steps: readonly PlannedStep[],
): PlannedStep[] {
  const { name, role } = machine;
  const node: PlannedStep = {
    step: kubernetesNodeStepId(name),
    kind: 'node',
    name: `${layout.domain}-${name}`,
    role,
    summary: `waiting for ${name} to register with Kubernetes`,
    plan: { node: plannedNodeName(name, role), instanceId: output(instanceStep(name)) },
    undoneLast: true,
  };
  const waits = (step: PlannedStep): PlannedStep =>
    step.kind === 'node-admission' ? { ...step, after: [...(step.after ?? []), node.step] } : step;
  return [...steps.map(waits), node];
}
