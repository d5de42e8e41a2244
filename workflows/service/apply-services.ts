import { ApplicationFailure } from '@temporalio/workflow';
import { DRAIN_SECONDS } from '../../domain/discovery/values.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { inlineServices } from '../../domain/operations/deprecated-inputs.ts';
import { changedBy, type ApplyOutline, type Removal } from '../../domain/services/plan/apply.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { scheduleAct } from '../runtime/activities.ts';
import { approve } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { outlined, partAt } from '../runtime/plan.ts';
import { LOOK } from '../runtime/retries.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { goOn } from '../runtime/continue-as-new.ts';
import { inBatches, recordedOf } from '../manifest/services.ts';
import { adjustService } from './adjust.ts';
import { servicesKeeper, type ServicesKeeper } from './record.ts';
import { ended } from './retire.ts';
import { rollService, type RollResult } from './roll.ts';
import { correctRecord, withoutStatus, refuseAutoscalers } from './rolling-service-update.ts';
import { drained, thawed, type ServiceWait } from './waits.ts';

export interface ApplyServicesResult {
  readonly zone: string;
  /** Instances that were started and have taken over: `web@4…6`. */
  readonly rolled: readonly string[];
  readonly stopped: readonly string[];
  readonly adjusted: readonly string[];
  readonly unchanged: readonly string[];
  readonly removed: readonly string[];
  /** Services that run and that the file does not name. */
  readonly left: readonly string[];
}

type Input = InputOf<'ApplyServices'>;
type List = 'rolls' | 'adjustments' | 'gone';

/** How far it is: each part of the plan is done by itself, and needs nothing of those before it. */
interface Course {
  readonly outline: ApplyOutline;
  /** Parts that are done, in their order. */
  readonly done: number;
  readonly rolled: readonly Pick<RollResult, 'instances' | 'stopped'>[];
}

/** Brings the services of a zone to what a file says, one after the other. What failed is undone; what was done stays. */
export const applyServices = (raw: unknown): Promise<ApplyServicesResult> =>
  runOperation(operations.ApplyServices, raw, async (operation, input) => {
    await storeInlineServices(operation, input, raw);
    let course = (operation.left as Course | undefined) ?? (await begin(operation, input));
    const { outline, done } = course;
    const parts = partsOf(outline, input);
    for (const [list, at] of parts.slice(done)) {
      const rolled = await doPart(operation, input, outline, list, at);
      course = { outline, done: course.done + 1, rolled: [...course.rolled, ...rolled] };
      if (course.done < parts.length) await goOn(operation, course);
    }
    const { adjustments, unchanged, gone } = outline;
    return {
      zone: input.zone,
      adjusted: adjustments,
      unchanged,
      rolled: course.rolled.map(({ instances }) => instances),
      stopped: course.rolled.flatMap(({ stopped }) => (stopped === '' ? [] : [stopped])),
      removed: input.prune ? gone : [],
      left: input.prune ? [] : gone,
    };
  });

/** The plan is made from the zone store. Like the plan itself, this is written before the approval and changes no zone. */
async function storeInlineServices(operation: Operation, { bucket }: Input, raw: unknown): Promise<void> {
  const inline = inlineServices(raw);
  if (inline === undefined) return;
  const options = { ...LOOK, summary: 'storing the services of its input' };
  await scheduleAct('services.store', { bucket, text: inline.text }, operation, options);
}

const partsOf = ({ rolls, adjustments, gone }: ApplyOutline, { prune }: Input): [List, number][] => [
  ...rolls.map((_, at): [List, number] => ['rolls', at]),
  ...adjustments.map((_, at): [List, number] => ['adjustments', at]),
  ...(prune ? gone : []).map((_, at): [List, number] => ['gone', at]),
];

/** Looks what runs, has the plan made and approved, and takes the zone over. */
async function begin(operation: Operation, input: Input): Promise<Course> {
  const { zone, bucket, services, only, changes } = input;
  const all = await operation.look('services.names', { bucket, zone, services }, 'reading which there are');
  const names = only === undefined ? all : all.filter((name) => only.includes(name));
  const running = await inBatches(names, (batch) => {
    const summary = `looking what runs of ${batch.join(', ')}`.slice(0, 200);
    return operation.look('services.look', { services: batch }, summary, zone);
  });
  for (const [service, found] of Object.entries(running)) refuseAutoscalers(service, found);
  const recorded = await recordedOf(operation, input, names);
  // What others hold is theirs to write down.
  const held = Object.entries(running).filter(([service]) => changes?.includes(service) ?? true);
  await correctRecord(servicesKeeper(operation, input, recorded), recorded, Object.fromEntries(held));
  const there = Object.fromEntries(
    Object.entries(running).map(([name, found]) => [name, withoutStatus(found)]),
  );
  const outline = await outlined(operation, 'ApplyServices', { ...input, running: there });
  await approve(operation, outline.hash, `change services of ${zone}`);
  mustHold(outline, input);
  return { outline, done: 0, rolled: [] };
}

/** @throws {ApplicationFailure} of type `Conflict` for a plan that changes what the operation does not hold */
function mustHold(outline: ApplyOutline, { changes, prune }: Input): void {
  const others = changedBy(outline, prune).filter((service) => changes?.includes(service) === false);
  if (others.length === 0) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot change ${others.join(', ')}: only ${changes?.join(', ')} were asked for; look at the plan again`,
    'Conflict',
  );
}

/** Does one part of the plan, by what is there when its turn comes. */
async function doPart(
  operation: Operation,
  input: Input,
  outline: ApplyOutline,
  list: List,
  at: number,
): Promise<RollResult[]> {
  const service = outline[list][at] ?? '';
  const [found, recorded] = await Promise.all([
    operation.look('service.look', { service }, `looking what runs of ${service}`, input.zone),
    recordedOf(operation, input, [service]),
  ]);
  const keeper = servicesKeeper(operation, input, recorded);
  if (list === 'rolls')
    return [await rollService(operation, await partAt(operation, 'ApplyServices', list, at), found, keeper)];
  if (list === 'adjustments')
    await adjustService(operation, await partAt(operation, 'ApplyServices', list, at), found, keeper);
  else {
    const gone = await partAt(operation, 'ApplyServices', list, at);
    await removeOne(operation, gone, recorded[service]?.spec.drain_seconds ?? DRAIN_SECONDS, input, keeper);
  }
  return [];
}

async function removeOne(
  operation: Operation,
  { service, generations }: Removal,
  drainSeconds: number,
  { zone, options }: Input,
  keeper: ServicesKeeper,
): Promise<void> {
  await operation.pastReturn(`${service} is being removed`, async () => {
    await removeService(operation, { zone, service, options }, generations, drainSeconds);
    await keeper.note({ [service]: null });
  });
}

/**
 * Takes a service away: unknown to routers, drained, stopped. It goes forward only: begun again, it ends what was begun.
 */
async function removeService(
  operation: Operation,
  patience: ServiceWait,
  generations: readonly Generation[],
  drainSeconds: number,
): Promise<void> {
  const { zone, service } = patience;
  const text = generations.map((one) => instancesText(service, one)).join(', ');
  await operation.asStep(`remove ${service}`, async () => {
    await thawed(operation, patience);
    await operation.act('service.undefine', { service }, `letting routers forget ${service}`, zone);
    await drained(operation, patience, generations, drainSeconds);
    await operation.act('service.stop', { service }, `stopping ${text}`, zone);
    await ended(operation, patience, generations);
    const stopped = generations.map(({ generation }) => generation);
    await operation.act('service.settle', { service, stopped }, `forgetting ${service}`, zone);
  });
}
