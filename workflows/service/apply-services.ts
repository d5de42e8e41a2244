/**
 * ApplyServices: makes a zone's services match a services file, one service at a time.
 *
 * 1. Compare the running services with the file, and plan. Compare each application with the cluster.
 * 2. Roll each service that needs new instances (`rollService`).
 * 3. Adjust each service that only needs scaling or a new definition (`updateServiceInPlace`).
 * 4. Release each application (`releaseApplication`).
 * 5. With `prune`, remove the services that the file does not name. No undo.
 *
 * On failure only the current service or application is rolled back. Those that are finished keep their change.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import { DEFAULT_DRAIN_SECONDS } from '../../domain/discovery/values.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { changedServices, type ApplyOutline, type ServiceRemoval } from '../../domain/plans/service/apply.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import { type Generation, generationsOf, runningServiceOf } from '../../domain/services/state/record.ts';
import type { Operation } from '../runtime/operation.ts';
import { storePlanAndReturnSummary, readPlanItem } from '../runtime/plan.ts';
import { runOperation, type Proposal } from '../runtime/run-operation.ts';
import { continueAsNewIfHistoryIsLong } from '../runtime/continue-as-new.ts';
import { readServicesInBatches, readRecordedServices } from '../shared/services.ts';
import { updateServiceInPlace } from './adjust.ts';
import { createServicesRecorder, type ServicesRecorder } from './record.ts';
import { waitUntilServiceInstancesStopped } from './instances.ts';
import { syncRecordWithRunningServices, assertNoAutoscalers } from './plan-change.ts';
import { waitUntilInstancesDrained, waitUntilRoutesUnfrozen, type ServiceWaitParams } from './waits.ts';
import { deleteObjectsOfRemovedService } from './application/deletions.ts';
import { compareWithCluster, type ServiceResult } from './application/release.ts';
import { hashWithLivePlans, type LivePlan } from '../../domain/applications/release.ts';
import { releaseApplication, rollService } from './rolling-service-update.ts';
import type { ApplyServicesResult, RollResult } from '../../domain/operations/services.ts';
import { deletionsOf, queuedApplyHash } from '../../domain/plans/service/queued-apply.ts';
import { unservedField } from '../../domain/applications/unserved.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { removedServicesOf } from '../../domain/plans/application/plan.ts';

type Input = InputOf<'ApplyServices'>;
type List = 'rolls' | 'adjustments' | 'releases' | 'gone';

type ReportedChecks = Pick<ApplyServicesResult, 'checks' | 'omittedChecks'>;

/** Keeps the result small, however many services an apply changes. */
const MAX_REPORTED_CHECKS = 100;

/** Progress through the plan, carried across continue-as-new. Each service in the plan is changed independently. */
interface Checkpoint extends ReportedChecks, Pick<ApplyServicesResult, 'warnings'> {
  readonly outline: ApplyOutline;
  /** Number of finished items. */
  readonly done: number;
  readonly rolled: readonly Pick<RollResult, 'instances' | 'stopped'>[];
  /** For each release of the plan, what it does to the cluster. */
  readonly lives?: readonly LivePlan[];
  /** The services of applications that were not rolled. */
  readonly released?: Readonly<Record<'adjusted' | 'unchanged' | 'removed', readonly string[]>>;
}

export const applyServices = (raw: unknown): Promise<ApplyServicesResult> =>
  runOperation(operations.ApplyServices, raw, {
    async plan(operation, input): Promise<Proposal<Checkpoint | undefined>> {
      await operation.authorization.checkRelease(input);
      const action = `change services of ${input.zone}`;
      if (input.queued) return { plan: undefined, hash: queuedApplyHash(input), action };
      return { ...(await planChanges(operation, input)), action };
    },

    async apply(operation, input, approved) {
      const plan = approved ?? (await planQueuedChanges(operation, input));
      checkLockScope(plan.outline, input);
      return changeServices(operation, input, plan);
    },

    resume: changeServices,
  });

async function changeServices(
  operation: Operation<Checkpoint>,
  input: Input,
  checkpoint: Checkpoint,
): Promise<ApplyServicesResult> {
  const { outline, done } = checkpoint;
  const items = itemsOf(outline, input);
  for (const [list, at] of items.slice(done)) {
    if (list === 'releases') checkpoint = await releaseItem(operation, input, checkpoint, at);
    else {
      const rolled = await applyItem(operation, input, outline, list, at);
      checkpoint = afterItem(checkpoint, rolled, rolled[0]?.checks);
    }
    if (checkpoint.done < items.length) await continueAsNewIfHistoryIsLong(operation, checkpoint);
  }
  const { adjustments, unchanged, gone, left = [] } = outline;
  const { released } = checkpoint;
  return {
    zone: input.zone,
    adjusted: [...adjustments, ...(released?.adjusted ?? [])],
    unchanged: [...unchanged, ...(released?.unchanged ?? [])],
    rolled: checkpoint.rolled.map(({ instances }) => instances),
    stopped: checkpoint.rolled.flatMap(({ stopped }) => (stopped === '' ? [] : [stopped])),
    removed: input.prune ? [...gone, ...(released?.removed ?? [])] : [],
    left: input.prune ? [] : [...gone, ...left],
    ...reportedChecks(checkpoint),
    ...unservedField(checkpoint.lives),
    ...(checkpoint.warnings && { warnings: checkpoint.warnings }),
  };
}

const afterItem = (
  checkpoint: Checkpoint,
  rolled: readonly RollResult[],
  checks: RollResult['checks'],
): Checkpoint => ({
  ...checkpoint,
  ...reportedChecks(checkpoint, checks),
  done: checkpoint.done + 1,
  rolled: [...checkpoint.rolled, ...rolled.map(({ instances, stopped }) => ({ instances, stopped }))],
});

function reportedChecks(
  { checks = [], omittedChecks = 0 }: ReportedChecks,
  more: RollResult['checks'] = [],
): ReportedChecks {
  const all = [...checks, ...more];
  const omitted = omittedChecks + all.splice(MAX_REPORTED_CHECKS).length;
  return { ...(all.length > 0 && { checks: all }), ...(omitted > 0 && { omittedChecks: omitted }) };
}

const itemsOf = (
  { rolls, adjustments, releases = [], gone }: ApplyOutline,
  { prune }: Input,
): [List, number][] => [
  ...rolls.map((_, at): [List, number] => ['rolls', at]),
  ...adjustments.map((_, at): [List, number] => ['adjustments', at]),
  ...releases.map((_, at): [List, number] => ['releases', at]),
  ...(prune ? gone : []).map((_, at): [List, number] => ['gone', at]),
];

/** Describes the running services and makes the plan, in the form of a checkpoint at which nothing is done yet. */
async function planChanges(
  operation: Operation,
  input: Input,
): Promise<Omit<Proposal<Checkpoint>, 'action'>> {
  const { zone, bucket, services, only, changes, applications } = input;
  const all = await operation.read['services.names']({ bucket, zone, services }, 'listing the services');
  const names = only === undefined ? all : all.filter((name) => only.includes(name));
  const running = await readServicesInBatches(names, (batch) => {
    const summary = `describing ${batch.join(', ')}`.slice(0, 200);
    return operation.read['services.look']({ services: batch }, summary, zone);
  });
  for (const [service, found] of Object.entries(running)) assertNoAutoscalers(service, found);
  const recorded = await readRecordedServices(operation, input, names);
  // Correct the record only for services that this operation has locked. Other operations might be changing the others.
  const held = Object.entries(running).filter(
    ([service]) => changes?.includes(service) ?? applications === undefined,
  );
  await syncRecordWithRunningServices(
    createServicesRecorder(operation, input, recorded),
    recorded,
    Object.fromEntries(held),
  );
  const current = Object.fromEntries(
    Object.entries(running).map(([name, found]) => [name, runningServiceOf(found)]),
  );
  const outline = await storePlanAndReturnSummary(operation, 'ApplyServices', { ...input, running: current });
  const lives: LivePlan[] = [];
  for (const at of outline.releases?.keys() ?? [])
    lives.push(
      await compareWithCluster(operation, await readPlanItem(operation, 'ApplyServices', 'releases', at)),
    );
  const plan = { outline, done: 0, rolled: [], ...(lives.length > 0 && { lives }) };
  return { plan, hash: hashWithLivePlans(outline.hash, lives) };
}

/** @throws {ApplicationFailure} `Declined` if the plan deletes anything that the user has not approved */
async function planQueuedChanges(operation: Operation, input: Input): Promise<Checkpoint> {
  const { plan } = await planChanges(operation, input);
  const removed = input.prune ? [...plan.outline.gone] : [];
  for (const at of plan.outline.releases?.keys() ?? []) {
    removed.push(...removedServicesOf(await readPlanItem(operation, 'ApplyServices', 'releases', at)));
  }
  const unapproved = deletionsOf(removed, plan.lives ?? []).filter(
    (one) => !input.queued?.deletions.includes(one),
  );
  if (unapproved.length === 0) return plan;
  throw createDeclinedFailure(
    `Cannot delete ${unapproved.join(', ')}: the queued plan did not show that; review the plan again`,
  );
}

async function releaseItem(
  operation: Operation,
  { bucket }: Input,
  checkpoint: Checkpoint,
  at: number,
): Promise<Checkpoint> {
  const plan = await readPlanItem(operation, 'ApplyServices', 'releases', at);
  const { services, checks, warnings } = await releaseApplication(
    operation,
    plan,
    checkpoint.lives?.[at] as LivePlan,
    bucket,
  );
  const of = (kind: ServiceResult['kind']): RollResult[] =>
    services.filter((one) => one.kind === kind).map(({ result }) => result);
  const namesOf = (some: readonly { readonly service: string }[]): string[] =>
    some.map(({ service }) => service);
  const { adjusted = [], unchanged = [], removed = [] } = checkpoint.released ?? {};
  return {
    ...afterItem(checkpoint, of('rolled'), checks),
    ...(warnings && { warnings: [...(checkpoint.warnings ?? []), ...warnings] }),
    released: {
      adjusted: [...adjusted, ...namesOf(of('adjusted'))],
      unchanged: [...unchanged, ...namesOf(of('unchanged'))],
      removed: [
        ...removed,
        ...removedServicesOf(plan).filter((one) => one !== plan.withoutDeployment?.service),
      ],
    },
  };
}

/** @throws {ApplicationFailure} `Conflict` if the plan changes a service that the operation has not locked */
function checkLockScope(outline: ApplyOutline, { applications, prune, ...input }: Input): void {
  const { changes = applications && [] } = input;
  const others = changedServices(outline, prune).filter((service) => changes?.includes(service) === false);
  if (others.length === 0) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot change ${others.join(', ')}: the operation has locked only ${changes?.join(', ')}; review the plan again`,
    'Conflict',
  );
}

/** Rolls, adjusts or removes one service of the plan, starting from the service's current state. */
async function applyItem(
  operation: Operation,
  input: Input,
  outline: ApplyOutline,
  list: Exclude<List, 'releases'>,
  at: number,
): Promise<RollResult[]> {
  const service = outline[list][at] ?? '';
  const [found, recorded] = await Promise.all([
    operation.read['service.look']({ service }, `describing ${service}`, input.zone),
    readRecordedServices(operation, input, [service]),
  ]);
  const recorder = createServicesRecorder(operation, input, recorded);
  if (list === 'rolls')
    return [
      await rollService(operation, await readPlanItem(operation, 'ApplyServices', list, at), found, recorder),
    ];
  if (list === 'adjustments')
    await updateServiceInPlace(
      operation,
      await readPlanItem(operation, 'ApplyServices', list, at),
      found,
      recorder,
    );
  else {
    const gone = await readPlanItem(operation, 'ApplyServices', list, at);
    await removeOne(
      operation,
      // An autoscaler may have changed the count since the plan.
      gone.objects ? { ...gone, generations: generationsOf(found.generations) } : gone,
      recorded[service]?.spec.drain_seconds ?? DEFAULT_DRAIN_SECONDS,
      input,
      recorder,
    );
  }
  return [];
}

async function removeOne(
  operation: Operation,
  { service, generations, objects }: ServiceRemoval,
  drainSeconds: number,
  { zone, options }: Input,
  recorder: ServicesRecorder,
): Promise<void> {
  await operation.passCommitPoint(`${service} is being removed`, async () => {
    await removeService(operation, { zone, service, options }, generations, drainSeconds);
    if (objects) await deleteObjectsOfRemovedService(operation, { zone, service, options }, objects);
    await recorder.note({ [service]: null });
  });
}

/** Removes a service from the routers, drains it and stops it. There is no undo; running it again finishes the job. */
async function removeService(
  operation: Operation,
  target: ServiceWaitParams,
  generations: readonly Generation[],
  drainSeconds: number,
): Promise<void> {
  const { zone, service } = target;
  const text = generations.map((one) => formatServiceInstanceRange(service, one)).join(', ');
  await operation.asStep(`remove ${service}`, async () => {
    await waitUntilRoutesUnfrozen(operation, target);
    await operation.mutate['service.undefine'](
      { service },
      `removing ${service} from the HAProxy routers`,
      zone,
    );
    await waitUntilInstancesDrained(operation, target, generations, drainSeconds);
    await operation.mutate['service.stop']({ service }, `stopping ${text}`, zone);
    await waitUntilServiceInstancesStopped(operation, target, generations);
    const stopped = generations.map(({ generation }) => generation);
    await operation.mutate['service.settle'](
      { service, stopped },
      `deleting the remaining objects of ${service}`,
      zone,
    );
  });
}
