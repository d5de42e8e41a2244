/** The plan steps of a roll or an adjustment. Each links to the resource handler that performs and undoes it. */
/* oxlint-disable no-unused-vars -- imported for the links in the comments */
import type {
  serviceDefinitionHandler,
  servicePlacementHandler,
} from '../../activities/service/definition-handlers.ts';
import type { disruptionBudgetHandler } from '../../activities/service/disruption-budget-handler.ts';
import type {
  serviceGenerationHandler,
  serviceScaleUpHandler,
  serviceScaleDownHandler,
  serviceDeregistrationHandler,
} from '../../activities/service/rollout-handlers.ts';
/* oxlint-enable no-unused-vars */
import type { PlannedStep } from '../../domain/plan.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import { placementNodesText } from '../../domain/services/spec/placement.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import type { InPlaceServiceChange } from '../../domain/plans/service/change.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { TrafficSplit } from '../../domain/discovery/traffic.ts';

/** Appends the stage number to a step id, so that a roll in several stages has a separate step for each. */
const inMove = (step: string, move: number | undefined) => (move === undefined ? step : `${step}-${move}`);
/** An undo needs the old version to serve, but not all its instances: they may have lost their health or their node. */
const keptByUndo = (registered: number): number => Math.min(1, registered);
const generationStep = (service: string, generation: number) => `services/${service}/g${generation}`;

/** Builds the step that allows a service on its planned nodes, if they changed. See {@link servicePlacementHandler}. */
export const servicePlacementSteps = ({
  zone,
  service,
  placement,
  placedAt,
}: RollPlan | InPlaceServiceChange): PlannedStep[] =>
  placement === undefined || isEqualJson(placement, placedAt)
    ? []
    : [
        {
          step: `services/${service}/placement`,
          kind: 'service-placement',
          name: `${zone}-${service}`,
          summary: `placing ${service} on ${placementNodesText(placement)}`.slice(0, 200),
          plan: { service, placement, ...(placedAt ? { before: placedAt } : {}) },
          undoneLast: true,
        },
      ];

/**
 * Builds the steps that prepare a new generation. The disruption budget, placement and empty generation are created
 * concurrently, then the definition if it changes. Undo runs in reverse, so routers drop a new service before it stops.
 * See {@link disruptionBudgetHandler}, {@link serviceGenerationHandler} and {@link serviceDefinitionHandler}.
 *
 * @param kept how many old instances are registered
 */
export function stepsForNewServiceGeneration(plan: RollPlan, kept: number): PlannedStep[] {
  const { service, object, next, definition, definedAs, drainSeconds } = plan;
  const { generation, version, first, count } = next;
  const name = `${plan.zone}-${service}`;
  const isDefinitionUnchanged = isEqualJson(definition, definedAs);
  return [
    budgetStep(plan),
    ...servicePlacementSteps(plan),
    {
      step: generationStep(service, generation),
      kind: 'service-generation',
      name,
      summary: `preparing ${formatServiceInstanceRange(service, next)}`,
      plan: {
        service,
        generation,
        version,
        first,
        count,
        drainSeconds,
        object: jsonClone(object),
        keep: keptByUndo(kept),
      },
    },
    ...(isDefinitionUnchanged
      ? []
      : [
          {
            ...definitionStep(name, { service, definition, definedAs }),
            summary: `writing the service definition of ${service}`,
            after: [generationStep(service, generation)],
          },
        ]),
  ];
}

const budgetStep = ({ zone, service, budget }: RollPlan): PlannedStep => ({
  step: `services/${service}/budget`,
  kind: 'disruption-budget',
  name: `${zone}-${service}`,
  summary: `setting the disruption budget of ${service} to ${budget.during} available`,
  plan: { service, minAvailable: budget.during },
  undoneLast: true,
});

export const definitionStep = (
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

const jsonClone = (value: unknown) => JSON.parse(JSON.stringify(value)) as Record<string, never>;
const mutable = <T extends { readonly publicNames: readonly string[] }>(definition: T) => ({
  ...definition,
  publicNames: [...definition.publicNames],
});

/** Instances to stop, and how many of them are registered and running. */
export interface StoppingInstances extends Generation {
  readonly announced: number;
  readonly up: number;
}

type ServiceInZone = { readonly zone: string; readonly service: string };

/**
 * Builds the steps that deregister instances from service discovery. See {@link serviceDeregistrationHandler}.
 *
 * @param keep how many other instances must be registered first
 * @param move the stage number, if the roll has several stages
 */
export const deregistrationSteps = (
  { zone, service }: ServiceInZone,
  going: readonly StoppingInstances[],
  keep: number,
  move?: number,
): PlannedStep[] =>
  going.map(({ generation, first, count, announced }) => ({
    step: inMove(`${generationStep(service, generation)}/withdrawal`, move),
    kind: 'service-withdrawal',
    name: `${zone}-${service}`,
    summary: `deregistering ${formatServiceInstanceRange(service, { first, count })}`,
    plan: { service, generation, first, count, keep, announced },
  }));

/** Builds the steps that stop instances, one for each generation. See {@link serviceScaleDownHandler}. */
export const stopInstancesSteps = (
  { zone, service }: ServiceInZone,
  going: readonly StoppingInstances[],
  move?: number,
): PlannedStep[] =>
  going.map(({ generation, first, count, up }) => ({
    step: inMove(`${generationStep(service, generation)}/stop`, move),
    kind: 'service-shrink',
    name: `${zone}-${service}`,
    summary: `stopping ${formatServiceInstanceRange(service, { first, count })}`,
    plan: { service, generation, first, count, up },
  }));

/**
 * Builds the step that prepares more instances of an existing generation. See {@link serviceScaleUpHandler}.
 *
 * @param kept how many other instances are registered
 */
export const addInstancesStep = (
  { zone, service, spec }: InPlaceServiceChange | RollPlan,
  { generation, first, count }: Generation,
  kept: number,
  move?: number,
): PlannedStep => ({
  step: inMove(`${generationStep(service, generation)}/growth`, move),
  kind: 'service-growth',
  name: `${zone}-${service}`,
  summary: `preparing ${formatServiceInstanceRange(service, { first, count })}`,
  plan: { service, generation, first, count, keep: keptByUndo(kept), drainSeconds: spec.drain_seconds },
});

/** Builds the step that updates the service definition. See {@link serviceDefinitionHandler}. */
export const serviceDefinitionUpdateStep = (adjustment: InPlaceServiceChange): PlannedStep => ({
  ...definitionStep(`${adjustment.zone}-${adjustment.service}`, adjustment),
  summary: `updating the service definition of ${adjustment.service}`,
});

/** Builds the step that makes the routers tell a service's new instances from its old ones. */
export const trafficSplitStep = (
  { zone, service }: ServiceInZone,
  { first, percent, countAs }: Pick<TrafficSplit, 'first' | 'percent' | 'countAs'>,
): PlannedStep => ({
  step: `services/${service}/traffic`,
  kind: 'service-traffic',
  name: `${zone}-${service}`,
  summary: `preparing the routers for the roll of ${service}`,
  plan: { service, first, ...(percent !== undefined && { percent }), ...(countAs && { countAs }) },
});
