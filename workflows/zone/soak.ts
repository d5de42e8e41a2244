import { ApplicationFailure, patched, sleep } from '@temporalio/workflow';
import { clusterProblems } from '../../domain/cluster.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import { moment } from '../../domain/moment.ts';
import type { ZoneFacts } from '../../domain/zone/facts.ts';
import type { ObjectRef } from '../../domain/zone/initial-resources.ts';
import type { Operation } from '../frame/operation.ts';
import { clusterOf, objectProblems } from './look.ts';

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
export async function staysHealthy(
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
    operation.asStep(what, () => operation.account.during({ what: summary }, watch), summary),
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
