import type { PlannedStep } from '../../domain/plan.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import { nodesText } from '../../domain/services/plan/placement.ts';
import type { RollPlan } from '../../domain/services/plan/roll.ts';
import type { Adjustment } from '../../domain/services/plan/change.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { isSame } from '../../domain/same.ts';

const budgetStep = (service: string) => `services/${service}/budget`;
/** What comes or goes in several moves has a step for each. */
const inMove = (step: string, move: number | undefined) => (move === undefined ? step : `${step}-${move}`);
const generationStep = (service: string, generation: number) => `services/${service}/g${generation}`;

/** Lets a service run on the nodes that its plan names; nothing where it stays on those that it has. */
export const placementSteps = ({
  zone,
  service,
  placement,
  placedAt,
}: RollPlan | Adjustment): PlannedStep[] =>
  placement === undefined || isSame(placement, placedAt)
    ? []
    : [
        {
          step: `services/${service}/placement`,
          kind: 'service-placement',
          name: `${zone}-${service}`,
          summary: `letting ${service} run on ${nodesText(placement)}`.slice(0, 200),
          plan: { service, placement, ...(placedAt ? { before: placedAt } : {}) },
          undoneLast: true,
        },
      ];

/**
 * Budget, nodes and generation at the same time, for none of them has instances yet; then the definition, where it
 * changes. Undone the other way round: a service that is not to be is unknown to routers before its instances go.
 *
 * @param kept announced instances of old generations: as many must be there before new ones are taken back
 */
export function generationSteps(plan: RollPlan, kept: number): PlannedStep[] {
  const { service, object, next, budget, definition, definedAs, drainSeconds } = plan;
  const { generation, version, first, count } = next;
  const name = `${plan.zone}-${service}`;
  const isReachedSo = isSame(definition, definedAs);
  return [
    {
      step: budgetStep(service),
      kind: 'disruption-budget',
      name,
      summary: `letting evictions leave ${budget.during} of ${service}`,
      plan: { service, minAvailable: budget.during },
      undoneLast: true,
    },
    ...placementSteps(plan),
    {
      step: generationStep(service, generation),
      kind: 'service-generation',
      name,
      summary: `preparing ${instancesText(service, next)}`,
      plan: {
        service,
        generation,
        version,
        first,
        count,
        drainSeconds,
        object: structuredCloneOf(object),
        keep: kept,
      },
    },
    ...(isReachedSo
      ? []
      : [
          {
            ...definitionStep(name, { service, definition, definedAs }),
            summary: `defining how ${service} is reached`,
            after: [generationStep(service, generation)],
          },
        ]),
  ];
}

const definitionStep = (
  name: string,
  {
    service,
    definition,
    definedAs,
  }: Pick<RollPlan, 'service' | 'definition'> & { readonly definedAs?: RollPlan['definition'] | undefined },
) =>
  ({
    step: `services/${service}/definition`,
    kind: 'service-definition',
    name,
    plan: { service, definition: mutable(definition), ...(definedAs ? { before: mutable(definedAs) } : {}) },
  }) as const;

const structuredCloneOf = (value: unknown) => JSON.parse(JSON.stringify(value)) as Record<string, never>;
const mutable = <T extends { readonly publicNames: readonly string[] }>(definition: T) => ({
  ...definition,
  publicNames: [...definition.publicNames],
});

/** Instances that shall go, and how they are. */
export interface Going extends Generation {
  readonly announced: number;
  readonly up: number;
}

type Where = { readonly zone: string; readonly service: string };

/**
 * @param keep announced instances beside them without which nothing is withdrawn
 * @param move which of several it is
 */
export const withdrawalSteps = (
  { zone, service }: Where,
  going: readonly Going[],
  keep: number,
  move?: number,
): PlannedStep[] =>
  going.map(({ generation, first, count, announced }) => ({
    step: inMove(`${generationStep(service, generation)}/withdrawal`, move),
    kind: 'service-withdrawal',
    name: `${zone}-${service}`,
    summary: `withdrawing ${instancesText(service, { first, count })}`,
    plan: { service, generation, first, count, keep, announced },
  }));

export const shrinkSteps = (
  { zone, service }: Where,
  going: readonly Going[],
  move?: number,
): PlannedStep[] =>
  going.map(({ generation, first, count, up }) => ({
    step: inMove(`${generationStep(service, generation)}/stop`, move),
    kind: 'service-shrink',
    name: `${zone}-${service}`,
    summary: `stopping ${instancesText(service, { first, count })}`,
    plan: { service, generation, first, count, up },
  }));

/** @param keep announced instances that must be there before the new ones are taken back */
export const growthStep = (
  { zone, service, spec }: Adjustment | RollPlan,
  { generation, first, count }: Generation,
  keep: number,
  move?: number,
): PlannedStep => ({
  step: inMove(`${generationStep(service, generation)}/growth`, move),
  kind: 'service-growth',
  name: `${zone}-${service}`,
  summary: `preparing ${instancesText(service, { first, count })}`,
  plan: { service, generation, first, count, keep, drainSeconds: spec.drain_seconds },
});

export const adjustmentStep = (adjustment: Adjustment): PlannedStep => ({
  ...definitionStep(`${adjustment.zone}-${adjustment.service}`, adjustment),
  summary: `changing how ${adjustment.service} is reached`,
});
