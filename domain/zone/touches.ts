/** What somebody who approves a plan is answerable for beside its parts: ports, roles, labels, tags. A line each. */
import { outputsUsed, resolveOutputs, type PlannedStep } from '../plan.ts';
import type { PlanOf } from '../resources/index.ts';
import { ruleLines } from './amend.ts';
import { labelsText, succeedingLabels } from './label.ts';
import type { ZonePlan } from './plan.ts';

/** Who may come in, group by group. */
export function portLines({ steps }: ZonePlan): string[] {
  const named = ({ plan }: PlannedStep) =>
    resolveOutputs(
      plan,
      new Map(
        outputsUsed(plan).map(({ $from }) => [
          $from,
          { id: `${steps.find(({ step }) => step === $from)?.role}s` },
        ]),
      ),
    );
  return steps
    .filter(({ kind }) => kind === 'security-group-rules')
    .flatMap((step) =>
      ruleLines(named(step)).flatMap((line) =>
        line.startsWith('in ') ? [`${step.role}: ${line.slice(3)}`] : [],
      ),
    );
}

/** What machines may do in AWS, service by service; on what is in the plan as JSON. */
export const roleLines = ({ steps }: ZonePlan): string[] =>
  steps.flatMap(({ kind, role, plan }) => {
    const actions =
      kind === 'role' ? (plan as PlanOf<'role'>).statements.flatMap(({ Action }) => Action) : [];
    const services = Map.groupBy(new Set(actions), (action) => action.split(':')[0]);
    return [...services].map(
      ([service, own]) => `${role}: ${service} ${own.map((action) => action.split(':')[1]).join(', ')}`,
    );
  });

/** Those that people have given. */
export function labelLines({ machines, steps }: ZonePlan): string[] {
  const labelled = Map.groupBy(machines, ({ labels = {} }) => labelsText(succeedingLabels(labels)));
  labelled.delete('');
  const tags = steps.find(({ kind }) => kind === 'vpc')?.tags;
  return [
    ...[...labelled].map(([labels, own]) => `${own.map(({ name }) => name).join(', ')}: ${labels}`),
    ...(tags === undefined ? [] : [`in AWS: ${labelsText(tags)}`]),
  ];
}
