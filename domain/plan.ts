import type { z } from 'zod';
import { ZonewrightError } from './errors.ts';
import { resources, type Kind, type RefOf } from './resources/index.ts';

/**
 * A step id. Declaring it with its resource kind, as in `const VPC: StepName<'vpc'> = 'network/vpc'`, lets plans refer to
 * the typed outputs of that kind. Without a kind only `id` is available, which every kind has.
 */
export type StepName<K extends Kind = Kind> = string & { readonly makes?: K };

/** A reference to an output of an earlier step: `{ $from: 'network/vpc', field: 'id' }`. */
export interface OutputReference<T = unknown> {
  readonly $from: string;
  readonly field: string;
  /** A template in which `{}` is replaced by the output. */
  readonly format?: string;
  /** Carries the output's type for the compiler. Never set at run time. */
  readonly gives?: T;
}

/** A plan in which any value may be the output of an earlier step. */
export type WithOutputReferences<T> = T extends string | number | boolean | null | undefined
  ? T | OutputReference<T>
  : T extends readonly (infer E)[]
    ? readonly WithOutputReferences<E>[] | (E extends string ? OutputReference<readonly E[]> : never)
    : { readonly [P in keyof T]: WithOutputReferences<T[P]> };

/** One step of a plan: a resource to create, and the steps that it depends on. */
export type PlannedStep = {
  [K in Kind]: {
    readonly step: StepName<K>;
    readonly kind: K;
    readonly plan: WithOutputReferences<z.input<(typeof resources)[K]['plan']>>;
    /** Steps that must be done first, beyond those whose outputs the plan uses. */
    readonly after?: readonly string[];
    /** Name tag, e.g. `zone03.prod.example.com-director`. */
    readonly name: string;
    readonly role?: string;
    /** Tags in addition to the ownership tags. */
    readonly tags?: Readonly<Record<string, string>>;
    /** Progress text, e.g. "creating VPC 172.16.0.0/23". */
    readonly summary: string;
    /** True for a resource shared between zones, such as a delegation set. It is reused if it exists, and never destroyed. */
    readonly shared?: boolean;
    /** True if the step must be undone after all other steps of the plan. */
    readonly undoneLast?: boolean;
  };
}[Kind];

/** Refers to a step's output: the id of its resource, or another field of its ref. */
export function output<K extends Kind>(step: StepName<K>): OutputReference<string>;
export function output<K extends Kind, F extends keyof RefOf<K> & string>(
  step: StepName<K>,
  field: F,
): OutputReference<RefOf<K>[F]>;
export function output(step: string, field = 'id'): OutputReference {
  return { $from: step, field };
}

const isOutput = (value: unknown): value is OutputReference =>
  typeof value === 'object' && value !== null && '$from' in value && 'field' in value;

/** The outputs of other steps that a plan uses. */
export function findOutputReferences(value: unknown): OutputReference[] {
  if (isOutput(value)) return [value];
  if (Array.isArray(value)) return value.flatMap(findOutputReferences);
  if (typeof value === 'object' && value !== null) return Object.values(value).flatMap(findOutputReferences);
  return [];
}

/** Steps that must be done before this one. */
export const dependenciesOf = (step: PlannedStep): string[] => [
  ...new Set([...(step.after ?? []), ...findOutputReferences(step.plan).map(({ $from }) => $from)]),
];

/** Renames the steps of a self-contained plan, so that an operation can run it beside a plan with the same step ids. */
export function withStepPrefix(prefix: string, steps: readonly PlannedStep[]): PlannedStep[] {
  const renamed = (_key: string, value: unknown): unknown =>
    isOutput(value) ? { ...value, $from: prefix + value.$from } : value;
  return steps.map((step) => ({
    ...step,
    step: prefix + step.step,
    plan: JSON.parse(JSON.stringify(step.plan), renamed),
    ...(step.after && { after: step.after.map((name) => prefix + name) }),
  }));
}

/** The outputs of finished steps (each resource's id and attributes), keyed by step id. */
export type StepOutputs = ReadonlyMap<string, Readonly<Record<string, unknown>> & { readonly id: string }>;

/**
 * Reads a finished step's output: the id of its resource, or another field of its ref.
 *
 * @throws {ZonewrightError} if the step has not finished, or its ref has no such field
 */
export function requireOutput<K extends Kind>(refs: StepOutputs, step: StepName<K>): string;
export function requireOutput<K extends Kind, F extends keyof RefOf<K> & string>(
  refs: StepOutputs,
  step: StepName<K>,
  field: F,
): NonNullable<RefOf<K>[F]>;
export function requireOutput(refs: StepOutputs, step: string, field = 'id'): unknown {
  const found = refs.get(step)?.[field];
  if (found !== undefined) return found;
  throw new ZonewrightError(
    'GateFailed',
    `Cannot use "${field}" of step "${step}": the step has no such output`,
  );
}

/** Replaces each output by what the earlier step returned. */
export function resolveOutputs(value: unknown, refs: StepOutputs): unknown {
  if (isOutput(value)) {
    const found: unknown = requireOutput(refs, value.$from, value.field as 'id');
    return value.format === undefined ? found : value.format.replace('{}', String(found));
  }
  if (Array.isArray(value)) return value.map((item) => resolveOutputs(item, refs));
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, resolveOutputs(item, refs)]));
  }
  return value;
}

/**
 * Sorts steps into layers. Each layer depends only on earlier layers and on the finished steps in `known`.
 *
 * @throws {ZonewrightError} for a duplicate step id, an unknown dependency, or a dependency cycle
 */
export function dependencyLayers(
  steps: readonly PlannedStep[],
  known: ReadonlySet<string> = new Set(),
): PlannedStep[][] {
  const names = new Set([...known, ...steps.map((step) => step.step)]);
  if (new Set(steps.map((step) => step.step)).size !== steps.length) {
    const twice = steps.find((step, at) => steps.findIndex((other) => other.step === step.step) !== at);
    throw new ZonewrightError('GateFailed', `Cannot order the plan: step "${twice?.step}" is named twice`);
  }
  const done = new Set<string>(known);
  const layers: PlannedStep[][] = [];
  let rest = [...steps];
  while (rest.length > 0) {
    const ready = rest.filter((step) => dependenciesOf(step).every((needed) => done.has(needed)));
    if (ready.length === 0) {
      const [first] = rest;
      const missing = first && dependenciesOf(first).find((needed) => !names.has(needed));
      throw new ZonewrightError(
        'GateFailed',
        missing
          ? `Cannot order the plan: step "${first?.step}" needs unknown step "${missing}"`
          : `Cannot order the plan: ${rest.map((step) => `"${step.step}"`).join(', ')} have a circular dependency`,
      );
    }
    for (const step of ready) done.add(step.step);
    layers.push(ready);
    rest = rest.filter((step) => !done.has(step.step));
  }
  return layers;
}

/**
 * Validates a plan's dependencies before it is shown for approval.
 *
 * @param refs the existing resources that the plan uses
 * @throws {ZonewrightError} if a step refers to an unknown step, or to an output that its kind does not have
 */
export function validateSteps(steps: readonly PlannedStep[], refs: StepOutputs = new Map()): void {
  dependencyLayers(steps, new Set(refs.keys()));
  const kindOf = new Map(steps.map(({ step, kind }) => [step as string, kind]));
  for (const { step, plan } of steps) {
    for (const { $from, field } of findOutputReferences(plan)) {
      const kind = kindOf.get($from);
      const has =
        kind === undefined ? refs.get($from)?.[field] !== undefined : field in resources[kind].ref.shape;
      if (has) continue;
      const what = kind === undefined ? 'the existing resource' : `its kind "${kind}"`;
      throw new ZonewrightError(
        'GateFailed',
        `Cannot plan step "${step}": it uses "${field}" of step "${$from}", which ${what} does not have`,
      );
    }
  }
}
