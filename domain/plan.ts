import type { z } from 'zod';
import { ZonewrightError } from './errors.ts';
import { resources, type Kind, type RefOf } from './resources/index.ts';

/**
 * The name of a step. One that is declared with its kind, `const VPC: StepName<'vpc'> = 'network/vpc'`, lets plans use
 * only what that kind gives; of any other name only the `id` can be used, which every kind has.
 */
export type StepName<K extends Kind = Kind> = string & { readonly makes?: K };

/** Where a plan needs what an earlier step made: `{ $from: 'network/vpc', field: 'id' }`. */
export interface Output<T = unknown> {
  readonly $from: string;
  readonly field: string;
  /** Text around it; `{}` stands for the output. */
  readonly format?: string;
  /** Known to the compiler only: what it will be. */
  readonly gives?: T;
}

/** A plan in which any value may be the output of an earlier step. */
export type Planned<T> = T extends string | number | boolean | null | undefined
  ? T | Output<T>
  : T extends readonly (infer E)[]
    ? readonly Planned<E>[] | (E extends string ? Output<readonly E[]> : never)
    : { readonly [P in keyof T]: Planned<T[P]> };

/** One named effect of an operation: what shall exist, and what must exist before it. */
export type PlannedStep = {
  [K in Kind]: {
    readonly step: StepName<K>;
    readonly kind: K;
    readonly plan: Planned<z.input<(typeof resources)[K]['plan']>>;
    /** Steps that must be done first, beyond those whose outputs the plan uses. */
    readonly after?: readonly string[];
    /** Name tag, e.g. `zone03.prod.example.com-director`. */
    readonly name: string;
    readonly role?: string;
    /** Beside those that say whose it is. */
    readonly tags?: Readonly<Record<string, string>>;
    /** As a person reads it while it runs: "creating VPC 172.16.0.0/23". */
    readonly summary: string;
    /** True for what outlives the zone: adopted where it stands, left at destroy, e.g. delegation sets. */
    readonly shared?: boolean;
    /** True for what others of this plan need as long as they are there: undone after all other steps of the plan. */
    readonly undoneLast?: boolean;
  };
}[Kind];

/** What a step will have made: its id, or another field of what identifies it. */
export function output<K extends Kind>(step: StepName<K>): Output<string>;
export function output<K extends Kind, F extends keyof RefOf<K> & string>(
  step: StepName<K>,
  field: F,
): Output<RefOf<K>[F]>;
export function output(step: string, field = 'id'): Output {
  return { $from: step, field };
}

const isOutput = (value: unknown): value is Output =>
  typeof value === 'object' && value !== null && '$from' in value && 'field' in value;

/** The outputs of other steps that a plan uses. */
export function outputsUsed(value: unknown): Output[] {
  if (isOutput(value)) return [value];
  if (Array.isArray(value)) return value.flatMap(outputsUsed);
  if (typeof value === 'object' && value !== null) return Object.values(value).flatMap(outputsUsed);
  return [];
}

/** Steps that must be done before this one. */
export const dependenciesOf = (step: PlannedStep): string[] => [
  ...new Set([...(step.after ?? []), ...outputsUsed(step.plan).map(({ $from }) => $from)]),
];

/** What steps made, by their names. */
export type Refs = ReadonlyMap<string, Readonly<Record<string, unknown>> & { readonly id: string }>;

/**
 * What a step made: its id, or another field of what identifies it.
 *
 * @throws {ZonewrightError} when the step is not done, or has made no such thing
 */
export function mustRef<K extends Kind>(refs: Refs, step: StepName<K>): string;
export function mustRef<K extends Kind, F extends keyof RefOf<K> & string>(
  refs: Refs,
  step: StepName<K>,
  field: F,
): NonNullable<RefOf<K>[F]>;
export function mustRef(refs: Refs, step: string, field = 'id'): unknown {
  const found = refs.get(step)?.[field];
  if (found !== undefined) return found;
  throw new ZonewrightError('GateFailed', `Cannot use "${field}" of step "${step}": it has none`);
}

/** Replaces each output by what the earlier step returned. */
export function resolveOutputs(value: unknown, refs: Refs): unknown {
  if (isOutput(value)) {
    const found: unknown = mustRef(refs, value.$from, value.field as 'id');
    return value.format === undefined ? found : value.format.replace('{}', String(found));
  }
  if (Array.isArray(value)) return value.map((item) => resolveOutputs(item, refs));
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, resolveOutputs(item, refs)]));
  }
  return value;
}

/**
 * The plan's steps as layers: each layer needs only earlier ones, and the outputs in `known`.
 *
 * @throws {ZonewrightError} when a step is named twice, needs an unknown step, or steps need each other
 */
export function layersOf(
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
          : `Cannot order the plan: ${rest.map((step) => `"${step.step}"`).join(', ')} need each other`,
      );
    }
    for (const step of ready) done.add(step.step);
    layers.push(ready);
    rest = rest.filter((step) => !done.has(step.step));
  }
  return layers;
}

/**
 * Refuses a plan that could not be carried out to its end; called before anybody approves it.
 *
 * @param refs what the plan uses that is there already
 * @throws {ZonewrightError} when a step needs one that is not there, or a field that its kind does not have
 */
export function mustFit(steps: readonly PlannedStep[], refs: Refs = new Map()): void {
  layersOf(steps, new Set(refs.keys()));
  const kindOf = new Map(steps.map(({ step, kind }) => [step as string, kind]));
  for (const { step, plan } of steps) {
    for (const { $from, field } of outputsUsed(plan)) {
      const kind = kindOf.get($from);
      const has =
        kind === undefined ? refs.get($from)?.[field] !== undefined : field in resources[kind].ref.shape;
      if (has) continue;
      const what = kind === undefined ? 'what is there' : `its kind "${kind}"`;
      throw new ZonewrightError(
        'GateFailed',
        `Cannot plan step "${step}": it uses "${field}" of step "${$from}", which ${what} does not have`,
      );
    }
  }
}
