import { output, type PlannedStep } from '../../plan.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { instanceStep, nodeNameOf, nodeStep } from './machine-steps.ts';

/**
 * Kubernetes must know this very instance before the node is asked anything. The Node object is the kubelet's work: it
 * is undone once the machine that could make it again is gone.
 */
export function withNode(
  layout: ZoneLayout,
  machine: MachinePlan,
  steps: readonly PlannedStep[],
): PlannedStep[] {
  const { name, role } = machine;
  const node: PlannedStep = {
    step: nodeStep(name),
    kind: 'node',
    name: `${layout.domain}-${name}`,
    role,
    summary: `waiting until Kubernetes knows ${name}`,
    plan: { node: nodeNameOf(name, role), instanceId: output(instanceStep(name)) },
    undoneLast: true,
  };
  const waits = (step: PlannedStep): PlannedStep =>
    step.kind === 'node-admission' ? { ...step, after: [...(step.after ?? []), node.step] } : step;
  return [...steps.map(waits), node];
}
