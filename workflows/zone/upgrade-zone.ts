/**
 * UpgradeZone: replaces a zone with a new one, through child operations.
 *
 * 1. Create the new zone (CreateZone). Undo, if the old zone is healthy: back it up and destroy it (DestroyZone).
 * 2. Start the old zone's services in it (ApplyServices). If requested, back up the old zone (EtcdBackupRestore) and
 *    restore its objects into the new one (RestoreObjects). Check the new zone's health.
 * 3. Copy the old zone's schedules, retention rules and zone watch. Destroying the new zone ends them.
 * 4. Point the environment's DNS records at it (PromoteZone). Undo, if the old zone is healthy: point them back.
 *    Without a public domain the user moves the clients, so from here a rollback asks before it destroys the new zone.
 * 5. Check that it stays healthy for the soak time.
 * 6. Ask the user, then commit point: destroy the old zone (DestroyZone).
 */
import { ApplicationFailure, sleep } from '@temporalio/workflow';
import { clusterProblems } from '../../domain/cluster.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import { formatTime } from '../../domain/text/time.ts';
import { operations, type InputOf, type ChildOperation } from '../../domain/operations.ts';
import type { UpgradePlan } from '../../domain/plans/zone/upgrade.ts';
import { assertVolumesRecreatable } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { uncheckedDnsRecordsWarning, type LiveDnsRecords } from '../../domain/zone/dns/live-records.ts';
import { hashPlanAndRunForQuestionId } from '../runtime/approval.ts';
import { readAwsResourcesCreatedByCluster } from '../runtime/cluster-resources.ts';
import type { Operation } from '../runtime/operation.ts';
import { runChildOperation, registerChildUndo } from '../runtime/child-operations.ts';
import { makePlan } from '../runtime/plan.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { continueAsNewIfHistoryIsLong } from '../runtime/continue-as-new.ts';
import { checkCluster, checkObjectReadiness, whyUnhealthy } from './inspect.ts';
import { InstanceHistory } from '../shared/instance-history.ts';
import { readServicesInBatches } from '../shared/services.ts';
import { WHOLE_DEPLOYMENT } from '../../domain/discovery/deployment-pods.ts';
import type { UpgradeZoneResult } from '../../domain/operations/zone.ts';

type Input = InputOf<'UpgradeZone'>;

/** State carried across continue-as-new, once the new zone serves traffic. */
interface Checkpoint {
  readonly plan: UpgradePlan;
  /** End of the soak time, in milliseconds since the epoch. */
  readonly soakUntil: number;
}

export const upgradeZone = (raw: unknown): Promise<UpgradeZoneResult> =>
  runOperation(operations.UpgradeZone, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'UpgradeZone', input);
      if (!input.loseVolumes)
        assertVolumesRecreatable(input.zone, await readAwsResourcesCreatedByCluster(input.zone));
      return { plan, hash: plan.hash, action: `replace ${input.zone} by ${plan.domain}` };
    },

    async apply(operation: Operation<Checkpoint>, input, plan) {
      operation.guardRollbackOfChildren(() => whyUnhealthy(input.zone));
      return soakAndDestroyOldZone(operation, input, await startNewZone(operation, input, plan));
    },

    resume(operation, input, checkpoint) {
      operation.guardRollbackOfChildren(() => whyUnhealthy(input.zone));
      return soakAndDestroyOldZone(operation, input, checkpoint);
    },
  });

/** Runs the steps up to and including the promotion. */
async function startNewZone(operation: Operation, input: Input, plan: UpgradePlan): Promise<Checkpoint> {
  const { zone, bucket, spec, facts, soakMs, probeZoneProxy } = input;
  const { to, creation } = plan;
  const create: ChildOperation = {
    type: 'CreateZone',
    id: `create-${to}`,
    what: `create ${to}`,
    input: { zone: to, spec, facts, probeZoneProxy, approvedPlan: creation },
  };
  await runChildOperation(operation, create);
  // Registered only after the creation: if that failed because the name was taken, the zone is not ours to destroy.
  registerChildUndo(operation, create, destroy(input, to));
  if (plan.objectsFirst) await copyObjects(operation, plan, bucket);
  const applied = await copyServices(operation, plan, bucket);
  if (plan.carryObjects && !plan.objectsFirst) await copyObjects(operation, plan, bucket);
  await checkHealthUntil(operation, { zone: to, facts }, 0);
  await copyServices(operation, plan, bucket, applied);
  await operation.mutate['zone.carryOver'](
    { from: zone, to },
    `copying the schedules, retention rules and zone watch of ${zone}`,
  );
  if (plan.names.length > 0) {
    registerChildUndo(operation, promote(input, to, zone), promote(input, zone, to));
    await runChildOperation(operation, promote(input, to, zone));
  }
  return { plan, soakUntil: Date.now() + soakMs };
}

async function soakAndDestroyOldZone(
  operation: Operation<Checkpoint>,
  input: Input,
  { plan, soakUntil }: Checkpoint,
): Promise<UpgradeZoneResult> {
  const { zone, to, names } = plan;
  if (plan.userMovesClients)
    operation.guardRollbackOfChildren(
      async () =>
        (await whyUnhealthy(zone)) ?? `clients may already use ${to}; point them back at ${zone} first`,
    );
  const next = { zone: to, facts: input.facts };
  await checkHealthUntil(
    operation,
    { ...next, services: plan.services, soakMs: plan.soakMs },
    soakUntil,
    (until) => continueAsNewIfHistoryIsLong(operation, { plan, soakUntil: until }),
  );
  const destroyed = await confirmDestruction(operation, input, plan);
  if (destroyed) {
    // Check again, because the user may have taken days to answer.
    await checkHealthUntil(operation, next, 0);
    await operation.passCommitPoint(`the destruction of ${zone} has begun`, () =>
      runChildOperation(operation, destroy(input, zone)),
    );
  }
  return { zone, to, names, destroyed };
}

const destroy = ({ bucket }: Input, zone: string): ChildOperation => ({
  type: 'DestroyZone',
  id: `destroy-${zone}`,
  what: `destroy ${zone}`,
  input: { zone, bucket },
});

/** Builds the PromoteZone child operation. It changes the DNS records only if they still point at the zone `onlyFrom`. */
const promote = ({ bucket, names }: Input, zone: string, onlyFrom: string): ChildOperation => ({
  type: 'PromoteZone',
  id: `promote-${zone}`,
  what: `promote ${zone}`,
  input: { zone, bucket, names, onlyFrom },
});

/**
 * Applies the old zone's services to the new zone, and repeats that until they have stopped changing.
 *
 * @param before digest of the services that were already applied
 * @returns digest of the services that are applied now
 */
async function copyServices(
  operation: Operation,
  { zone, to, hasDeployments }: UpgradePlan,
  bucket: string,
  before = '',
): Promise<string> {
  for (let applied = before; ;) {
    const copy = { bucket, from: zone, to };
    const services = await operation.mutate['services.copy'](copy, `reading the services of ${zone}`);
    if (services === applied) return applied;
    const inheritedCounts = hasDeployments ? await deploymentCounts(operation, { zone, bucket }) : undefined;
    await runChildOperation(operation, {
      type: 'ApplyServices',
      id: `services-${to}`,
      what: `start the services of ${zone} in ${to}`,
      input: { zone: to, bucket, services, ...(inheritedCounts && { inheritedCounts }) },
    });
    applied = services;
  }
}

/** The new zone gets all traffic at once, so each Deployment starts with as many pods as it has in the old one. */
async function deploymentCounts(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
): Promise<Record<string, number>> {
  const names = await operation.read['services.names'](place, 'listing the services');
  const found = await readServicesInBatches(names, (services) =>
    operation.read['services.look']({ services }, 'counting the pods of the services', place.zone),
  );
  return Object.fromEntries(
    Object.entries(found).flatMap(([service, { generations }]) =>
      generations.filter(({ first }) => first === WHOLE_DEPLOYMENT).map(({ count }) => [service, count]),
    ),
  );
}

/** A rollback keeps the backup, which is an ordinary backup of the old zone. */
async function copyObjects(operation: Operation, { zone, to }: UpgradePlan, bucket: string): Promise<void> {
  const { backup } = (await runChildOperation(operation, {
    type: 'EtcdBackupRestore',
    id: `backup-${zone}-before-upgrade`,
    what: `back up ${zone}`,
    input: { zone, bucket },
  })) as { readonly backup: string };
  await runChildOperation(operation, {
    type: 'RestoreObjects',
    id: `restore-objects-${to}`,
    what: `restore the objects of ${zone} into ${to}`,
    input: { zone: to, bucket, sourceZone: zone, backup, isNewZone: true },
  });
}

/**
 * Asks whether to destroy the old zone. If the user approves while DNS names still point at that zone, asks again.
 *
 * @throws {ApplicationFailure} `Declined` if the user chooses to roll back
 */
async function confirmDestruction(
  operation: Operation,
  { bucket, names }: InputOf<'UpgradeZone'>,
  plan: UpgradePlan,
): Promise<boolean> {
  const { zone, to, hash } = plan;
  const clusterResources = await readAwsResourcesCreatedByCluster(zone);
  const lost =
    clusterResources === undefined ? 'unknown, because the zone is not responding' : clusterResources.kept;
  const checkNames = (): Promise<LiveDnsRecords> =>
    operation.read['names.led']({ bucket, zone, names }, `checking which DNS names point at ${zone}`);
  const next =
    plan.userMovesClients &&
    (await operation.read['names.led']({ bucket, zone: to, names }, `reading the addresses of ${to}`));
  const target = next?.ingress ?? `border.${plan.domain}`;
  for (let round = 1, led = await checkNames(); ; round++) {
    const choice = await operation.ask({
      id: `destroy-${hashPlanAndRunForQuestionId(hash)}${round === 1 ? '' : `-${round}`}`,
      text: questionText(plan, target, led, lost),
      choices: ['approve', 'keep', 'roll-back'],
      default: 'keep',
    });
    if (choice === 'roll-back') throw createDeclinedFailure(`Replacing ${zone} with ${to} was declined`);
    if (choice !== 'approve') return false;
    led = await checkNames();
    if (led.names.length === 0) return true;
  }
}

function questionText(
  { zone, to, userMovesClients }: UpgradePlan,
  target: string,
  led: LiveDnsRecords,
  lost: string | undefined,
): string {
  const unseen = uncheckedDnsRecordsWarning(zone, led);
  return [
    led.names.length === 0
      ? userMovesClients
        ? `${to} is healthy, but no traffic was moved. Point your clients at ${target} first.`
        : `${to} ${unseen === undefined ? 'serves and ' : ''}is healthy.`
      : `${to} is healthy, but DNS names still point at ${zone}: ${led.names.join(', ')}. Point them at ${target} first.`,
    `Destroy ${zone}?`,
    ...(unseen === undefined ? [] : [`The ${unseen}.`]),
    ...(lost === undefined ? [] : [`Volumes that are not marked as recreatable: ${lost}`]),
  ].join(' ');
}

/** Time that an unhealthy zone gets to recover, for example from the loss of a machine. */
const RECOVERY_MS = 5 * MINUTE;
const MIN_PAUSE_MS = 20_000;
/** Longest pause between the checks of a healthy zone. A soak has about ten checks. */
const MAX_PAUSE_MS = 5 * MINUTE;

/** A zone whose health is checked, and the inputs that it was created from. */
interface Watched {
  readonly zone: string;
  readonly facts: ZoneFacts;
  /** Services whose instances must neither restart nor lose their health. */
  readonly services?: readonly string[];
  /** The period of health that starts again after a fault of the zone. */
  readonly soakMs?: number;
}

/**
 * Checks a zone's health until a given time, and once more then. Asks the user if it stays unhealthy for too long.
 *
 * @param end milliseconds since the epoch; a time in the past only requires the zone to be healthy now
 * @param between called between two checks
 */
async function checkHealthUntil(
  operation: Operation,
  { zone, facts, services = [], soakMs }: Watched,
  end: number,
  between: (until: number) => Promise<void> = async () => undefined,
): Promise<void> {
  const objects = await initialObjects(operation, facts);
  let until = end;
  let wasHealthy = true;
  const what = `watch ${zone}`;
  const pauseMs = Math.min(Math.max((until - Date.now()) / 10, MIN_PAUSE_MS), MAX_PAUSE_MS);
  const summary = `${zone} to be healthy${until > Date.now() ? ` until ${formatTime(new Date(until).toISOString())}` : ''}`;
  const watch = async () => {
    const histories = new Map(services.map((service) => [service, new InstanceHistory({ zone, service })]));
    for (let healthyAt = Date.now(); ;) {
      await operation.waitIfPaused();
      const ofCluster = clusterProblems(await checkCluster(zone, { onlyIll: true }));
      const problems = [...ofCluster, ...(await checkObjectReadiness(zone, objects))];
      const startsAgain = !wasHealthy;
      // A retry after a failed instance starts again too.
      wasHealthy = false;
      if (ofCluster.length === 0 && services.length > 0)
        problems.push(...(await disturbedServices(histories, startsAgain)));
      const now = Date.now();
      wasHealthy = problems.length === 0;
      if (startsAgain && soakMs !== undefined) until = now + soakMs;
      if (problems.length === 0) healthyAt = now;
      else if (now - healthyAt >= RECOVERY_MS) throw unhealthy(zone, problems);
      if (problems.length === 0 && now >= until) return;
      if (problems.length === 0) await between(until);
      await sleep(problems.length > 0 ? MIN_PAUSE_MS : Math.min(pauseMs, until - now), {
        summary: `waiting for ${summary}`,
      });
    }
  };
  await operation.askOnFailure(what, () =>
    operation.asStep(what, () => operation.status.whileWaiting({ what: summary }, watch), summary),
  );
}

async function disturbedServices(
  histories: ReadonlyMap<string, InstanceHistory>,
  isExcused: boolean,
): Promise<string[]> {
  const looks = [...histories].map(async ([service, history]) =>
    (await history.look(isExcused)) ? [] : [`instances of ${service} are unhealthy or have moved`],
  );
  return (await Promise.all(looks)).flat();
}

async function initialObjects(
  operation: Operation,
  { bucket, resources = [] }: ZoneFacts,
): Promise<readonly ObjectRef[]> {
  if (resources.length === 0) return [];
  const digests = resources.map(({ digest }) => digest);
  return operation.read['resources.lasting']({ bucket, digests }, "reading the zone's initial resources");
}

function unhealthy(zone: string, problems: readonly string[]): ApplicationFailure {
  const type: FailureType = 'GateFailed';
  return ApplicationFailure.nonRetryable(`${zone} is not healthy: ${problems.join('; ')}`, type);
}
