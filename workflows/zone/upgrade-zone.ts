import { ApplicationFailure, patched, sleep } from '@temporalio/workflow';
import { clusterProblems } from '../../domain/cluster.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import { moment } from '../../domain/text/time.ts';
import { operations, type InputOf, type Part } from '../../domain/operations.ts';
import type { UpgradePlan } from '../../domain/upgrade.ts';
import { mustBeRecreatable } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { unseenText, type StillLed } from '../../domain/zone/dns/live-records.ts';
import { approve, questionKey } from '../runtime/approval.ts';
import { clusterMadeBy } from '../runtime/cluster-resources.ts';
import type { Operation } from '../runtime/operation.ts';
import { doPart, undoneBy } from '../runtime/child-operations.ts';
import { planned } from '../runtime/plan.ts';
import { declined } from '../runtime/questions.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { goOn } from '../runtime/continue-as-new.ts';
import { clusterOf, objectProblems } from './inspect.ts';

export interface UpgradeZoneResult {
  readonly zone: string;
  /** The zone that has taken its place. */
  readonly to: string;
  /** Names of the environment that lead there now. */
  readonly names: readonly string[];
  /** False where somebody wanted the old zone to stay. */
  readonly destroyed: boolean;
}

type Input = InputOf<'UpgradeZone'>;

/** What is left to do once the new zone serves. */
interface Course {
  readonly plan: UpgradePlan;
  /** Until when it has to stay healthy, milliseconds since the epoch. */
  readonly soakUntil: number;
}

/**
 * Puts a new zone in the place of another. Each part is an operation of its own; until the old zone is being destroyed, an
 * abort leads the names back to it and takes the new one away.
 */
export const upgradeZone = (raw: unknown): Promise<UpgradeZoneResult> =>
  runOperation(operations.UpgradeZone, raw, async (operation, input) => {
    const course = (operation.left as Course | undefined) ?? (await begin(operation, input));
    const { plan, soakUntil } = course;
    const { zone, to, names } = plan;
    const next = { zone: to, facts: input.facts };
    await staysHealthy(operation, next, soakUntil, () => goOn(operation, course));
    const destroyed = await mayGo(operation, input, plan);
    // The answer may have taken days.
    if (destroyed && patched(LOOKS_AGAIN)) await staysHealthy(operation, next, 0);
    if (destroyed)
      await operation.pastReturn(`the destruction of ${zone} has begun`, () =>
        doPart(operation, destroy(input, zone)),
      );
    return { zone, to, names, destroyed };
  });

/** Upgrades that began before went on with what they knew of services and health. */
const LOOKS_AGAIN = 'upgrade-looks-again';

/** Everything until the new zone serves. */
async function begin(operation: Operation, input: Input): Promise<Course> {
  const { zone, bucket, spec, facts, soakMs } = input;
  const plan = await planned(operation, 'UpgradeZone', input);
  const { to, creation } = plan;
  if (!input.loseVolumes) mustBeRecreatable(zone, await clusterMadeBy(zone));
  await approve(operation, plan.hash, `replace ${zone} by ${plan.domain}`);
  const create: Part = {
    type: 'CreateZone',
    id: `create-${to}`,
    what: `create ${to}`,
    input: { zone: to, spec, facts, approvedPlan: creation },
  };
  await doPart(operation, create);
  // Not before it is there: another zone of this name, which its creation found, is somebody else's.
  undoneBy(operation, create, destroy(input, to));
  const applied = await bringServices(operation, plan, bucket);
  await staysHealthy(operation, { zone: to, facts }, 0);
  if (patched(LOOKS_AGAIN)) await bringServices(operation, plan, bucket, applied);
  if (plan.names.length > 0) {
    undoneBy(operation, promote(input, to, zone), promote(input, zone, to));
    await doPart(operation, promote(input, to, zone));
  }
  return { plan, soakUntil: Date.now() + soakMs };
}

const destroy = ({ bucket }: Input, zone: string): Part => ({
  type: 'DestroyZone',
  id: `destroy-${zone}`,
  what: `destroy ${zone}`,
  input: { zone, bucket },
});

/** Names that somebody has led to a third zone meanwhile stay there. */
const promote = ({ bucket, names }: Input, zone: string, onlyFrom: string): Part => ({
  type: 'PromoteZone',
  id: `promote-${zone}`,
  what: `promote ${zone}`,
  input: { zone, bucket, names, onlyFrom },
});

/**
 * Gives the new zone all that the old one runs; what is changed there meanwhile, too.
 *
 * @param before what it was given already @returns the same by now
 */
async function bringServices(
  operation: Operation,
  { zone, to }: UpgradePlan,
  bucket: string,
  before = '',
): Promise<string> {
  for (let applied = before; ;) {
    const copy = { bucket, from: zone, to };
    const services = await operation.act('services.copy', copy, `reading the services of ${zone}`);
    if (services === applied) return applied;
    await doPart(operation, {
      type: 'ApplyServices',
      id: `services-${to}`,
      what: `start the services of ${zone} in ${to}`,
      input: { zone: to, bucket, services },
    });
    applied = services;
  }
}

/** Upgrades that began before asked without a look at the names. */
const LOOKS_AT_NAMES = 'upgrade-looks-at-names';

/**
 * Whether the old zone of an upgrade is to be destroyed. Who approves while names lead to it is asked again.
 *
 * @throws {ApplicationFailure} `Declined` where everything is to go back
 */
async function mayGo(
  operation: Operation,
  { bucket, names }: InputOf<'UpgradeZone'>,
  plan: UpgradePlan,
): Promise<boolean> {
  const { zone, to, hash } = plan;
  const made = await clusterMadeBy(zone);
  const lost = made === undefined ? 'nobody there can tell' : made.kept;
  const look = async (): Promise<StillLed> =>
    patched(LOOKS_AT_NAMES)
      ? operation.look('names.led', { bucket, zone, names }, `looking which names lead to ${zone}`)
      : { names: [] };
  for (let round = 1, led = await look(); ; round++) {
    const choice = await operation.ask({
      id: `destroy-${questionKey(hash)}${round === 1 ? '' : `-${round}`}`,
      text: questionText(plan, led, lost),
      choices: ['approve', 'keep', 'roll-back'],
      default: 'keep',
    });
    if (choice === 'roll-back') throw declined(`${to} shall not take the place of ${zone}`);
    if (choice !== 'approve') return false;
    led = await look();
    if (led.names.length === 0) return true;
  }
}

function questionText({ zone, to, domain }: UpgradePlan, led: StillLed, lost: string | undefined): string {
  const unseen = unseenText(zone, led);
  return [
    led.names.length === 0
      ? `${to} ${unseen === undefined ? 'serves and ' : ''}is healthy.`
      : `${to} is healthy, but names still lead to ${zone}: ${led.names.join(', ')}. Lead them to border.${domain} first.`,
    `Destroy ${zone}?`,
    ...(unseen === undefined ? [] : [`The ${unseen}.`]),
    ...(lost === undefined ? [] : [`Volumes that nobody has declared recreatable: ${lost}`]),
  ].join(' ');
}

/** One that is ill recovers within this time, as after the loss of a machine, or has failed. */
const RECOVERY_MS = 5 * MINUTE;
const AGAIN_MS = 20_000;
/** Between looks at one that is well: some ten of them, and never more seldom than this. */
const SELDOM_MS = 5 * MINUTE;

/** Upgrades that began before did not look at what the zone had begun with. */
const WATCHES_RESOURCES = 'soak-watches-resources';

/** A zone, and what it was created from. */
interface Watched {
  readonly zone: string;
  readonly facts: ZoneFacts;
}

/**
 * Looks at everything in a zone until a moment and once more then. Asks about one that is ill for too long.
 *
 * @param until milliseconds since the epoch; one that has passed asks for no more than that it is healthy now
 * @param between called between two looks
 */
async function staysHealthy(
  operation: Operation,
  { zone, facts }: Watched,
  until: number,
  between: () => Promise<void> = async () => undefined,
): Promise<void> {
  const objects = await lastingIn(operation, facts);
  const what = `watch ${zone}`;
  const pauseMs = Math.min(Math.max((until - Date.now()) / 10, AGAIN_MS), SELDOM_MS);
  const summary = `${zone} to be healthy${until > Date.now() ? ` until ${moment(new Date(until).toISOString())}` : ''}`;
  const watch = async () => {
    for (let wellAt = Date.now(); ;) {
      await operation.gate();
      const ofCluster = clusterProblems(await clusterOf(zone, { onlyIll: true }));
      const problems = [...ofCluster, ...(await objectProblems(zone, objects))];
      const now = Date.now();
      if (problems.length === 0) wellAt = now;
      else if (now - wellAt >= RECOVERY_MS) throw unhealthy(zone, problems);
      if (problems.length === 0 && now >= until) return;
      if (problems.length === 0) await between();
      await sleep(problems.length > 0 ? AGAIN_MS : Math.min(pauseMs, until - now), {
        summary: `waiting for ${summary}`,
      });
    }
  };
  await operation.orDecide(what, () =>
    operation.asStep(what, () => operation.status.during({ what: summary }, watch), summary),
  );
}

async function lastingIn(
  operation: Operation,
  { bucket, resources = [] }: ZoneFacts,
): Promise<readonly ObjectRef[]> {
  if (resources.length === 0 || !patched(WATCHES_RESOURCES)) return [];
  const digests = resources.map(({ digest }) => digest);
  return operation.look('resources.lasting', { bucket, digests }, 'reading what the zone has begun with');
}

function unhealthy(zone: string, problems: readonly string[]): ApplicationFailure {
  const type: FailureType = 'GateFailed';
  return ApplicationFailure.nonRetryable(`${zone} is not healthy: ${problems.join('; ')}`, type);
}
