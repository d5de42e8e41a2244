/**
 * Empties a spot node before EC2 terminates it. This takes no zone lock, because EC2 does not wait for the lock's holder.
 * Like `kubectl drain`, it changes nothing in AWS or the zone store.
 */
import { log, sleep, workflowInfo } from '@temporalio/workflow';
import type { DrainInput, DrainResult } from '../../activities/node/drain-mutations.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { BEFORE_TERMINATION_MS, blockedPodsFingerprint } from '../../domain/zone/kubernetes/drain.ts';
import { machineStepIdPrefix } from '../../domain/zone/layout/machine-names.ts';
import { SPOT_NOTICE_MS, type InterruptedNode } from '../../domain/zone/automation/spot.ts';
import {
  scheduleActivityWithLockLease,
  scheduleMutation,
  scheduleReadOnlyActivity,
} from '../runtime/activities.ts';
import { pollingOptions } from '../runtime/retries.ts';
import { activityFailureReason } from './watch-checks.ts';

export interface SpotZone {
  readonly zone: string;
  readonly environment: string;
  readonly bucket: string;
}

/** The time in a notice is approximate. */
const TERMINATION_MARGIN_MS = 10_000;

/** How long a drain waits for the cordons of the other nodes. */
const OTHER_CORDONS_MS = 10_000;

const withoutLock = () => ({ lease: { none: workflowInfo().workflowId } });
const options = (summary: string, giveUpMs = SPOT_NOTICE_MS) => ({ ...pollingOptions(giveUpMs), summary });
const identityOf = ({ instanceId }: InterruptedNode) => ({
  instanceId,
  node: nodeName({ instanceId, role: 'worker' }),
});

/**
 * Starts the drains. All nodes are cordoned first, so that no pod moves from one to another. A failure is only logged:
 * the node must be replaced all the same.
 */
export function drainInterruptedNodes(
  place: SpotZone,
  nodes: readonly InterruptedNode[],
): ReadonlyMap<InterruptedNode, Promise<void>> {
  const cordons = nodes.map((node) => cordon(place, node));
  const cordoned = Promise.race([
    Promise.allSettled(cordons),
    ...(nodes.length > 1 ? [sleep(OTHER_CORDONS_MS)] : []),
  ]);
  return new Map(
    nodes.map((node, at) => [
      node,
      Promise.all([cordons[at]!, cordoned])
        .then(([request]) => request && drain(place, node, request))
        .catch((error: unknown) => log.warn(`Cannot drain ${node.machine}: ${activityFailureReason(error)}`)),
    ]),
  );
}

/** Returns `undefined` if the node is gone. */
async function cordon(place: SpotZone, node: InterruptedNode): Promise<DrainInput | undefined> {
  const { zone, bucket } = place;
  const { machine, terminatesAt } = node;
  const [{ uid }, withoutSurge] = await Promise.all([
    scheduleReadOnlyActivity['node.look'](identityOf(node), options(`listing the pods on ${machine}`), zone),
    scheduleReadOnlyActivity['services.withoutSurge'](
      { bucket, zone },
      options('reading which services allow no extra instance'),
    ),
  ]);
  if (uid === undefined) return undefined;
  await mark(place, node, 'cordon');
  const operation = workflowInfo().workflowId;
  const cordonedAt = new Date().toISOString();
  return { ...identityOf(node), uid, withoutSurge, terminatesAt, operation, cordonedAt };
}

async function drain(place: SpotZone, node: InterruptedNode, request: DrainInput): Promise<void> {
  const { zone } = place;
  const { machine, instanceId, terminatesAt } = node;
  for (const skipBudgets of [false, true]) {
    const until = Date.parse(terminatesAt) - BEFORE_TERMINATION_MS[skipBudgets ? 'end' : 'skipBudgets'];
    if ((await evictUntil(zone, { ...request, skipBudgets }, until).catch(activityFailureReason)) === true)
      return;
  }
  await sleep(Math.max(1, Date.parse(terminatesAt) + TERMINATION_MARGIN_MS - Date.now()));
  const { state } = await scheduleReadOnlyActivity['instance.look'](
    { instanceId },
    options(`reading the EC2 instance state of ${machine}`),
  );
  // The pods that are left can then start elsewhere, even if no replacement can be launched.
  if (state !== 'running') await mark(place, node, 'out-of-service');
}

/** Returns true once the node is empty. */
async function evictUntil(zone: string, request: DrainInput, until: number): Promise<boolean> {
  for (let last: Pick<DrainResult, 'ready' | 'blocked'> = { ready: true, blocked: [] }; Date.now() < until;) {
    const known = { ready: last.ready, blocked: blockedPodsFingerprint(last.blocked) };
    const polling = options(`draining ${request.node}`, until - Date.now());
    const result: DrainResult = await scheduleMutation['node.drain'](
      { ...request, known },
      withoutLock(),
      polling,
      zone,
    );
    if (result.state !== 'left') return true;
    last = result;
  }
  return false;
}

/** Calls a resource handler directly, because there is nothing to undo on a node that is lost anyway. */
function mark(
  { zone, environment }: SpotZone,
  node: InterruptedNode,
  what: 'cordon' | 'out-of-service',
): Promise<unknown> {
  const { machine } = node;
  const step = `${machineStepIdPrefix(machine)}${what}`;
  const owner: Owner = {
    environment,
    zone,
    operation: workflowInfo().workflowId,
    step,
    incarnation: 1,
    name: machine,
  };
  return scheduleActivityWithLockLease(
    `node-${what}.create`,
    { owner, plan: identityOf(node) },
    withoutLock(),
    options(step),
    zone,
  );
}
