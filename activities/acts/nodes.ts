import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { cut } from '../../domain/cut.ts';
import { NotYet } from '../../domain/errors.ts';
import { moment } from '../../domain/moment.ts';
import { blockedKey, blockedText, type Blocked } from '../../domain/zone/drain.ts';
import { cameLater, hasEnded, mustGo } from '../../domain/zone/pods.ts';
import { connectKubernetes } from '../cloud/kubernetes.ts';
import { readNodeOf, uidOf, unreadiness, type NodePlan } from '../cloud/nodes.ts';
import { podsOn, podView } from '../cloud/pods.ts';
import { asActivity } from '../frame/failures.ts';
import { moveOn, type Leave } from '../nodes/leaving.ts';
import type { ServicesAccess } from '../services/access.ts';
import { ageMs } from '../frame/clock.ts';

export interface Drain extends NodePlan, Leave {
  /** The very Node object that was looked at first. */
  readonly uid: string;
  /** Since when the node takes no new pods, ISO 8601. */
  readonly cordonedAt: string;
  /** What the caller knows already: it is answered when something else is so. Without it, it is answered at once. */
  readonly known?: { readonly ready: boolean; readonly blocked: string };
}

export interface Drained {
  /** `empty`: nothing is left to move. `gone`: the node itself is. `left`: some pods are still there. */
  readonly state: 'empty' | 'gone' | 'left';
  readonly ready: boolean;
  readonly blocked: readonly Blocked[];
  /** Until when pods that are on their way may take, ISO 8601: each as long as it was promised. */
  readonly until?: string;
}

const DELAY_MS = 1_000;

/**
 * What blocks changes with each pod that goes, and each answer makes the caller's history longer. In between, the reason
 * of the wait says it.
 */
const NEWS_MS = 20_000;
const isDue = (): boolean => ageMs() >= NEWS_MS;

/**
 * A kubelet says so some seconds after the pod is gone. Where its machine ends before that, Kubernetes waits six minutes until it
 * gives the volume to another.
 *
 * @param staying pods that go with the machine: which volumes are theirs is not told
 */
function mustHaveUnmounted({ metadata, status }: V1Node, staying: readonly V1Pod[]): void {
  const volumes = staying.filter((pod) => !hasEnded(podView(pod))).flatMap(({ spec }) => spec?.volumes ?? []);
  const used = status?.volumesInUse ?? [];
  if (used.length === 0 || volumes.some((one) => one.persistentVolumeClaim ?? one.ephemeral)) return;
  throw new NotYet(`waiting for node "${metadata?.name}" to unmount ${cut(used.join(', '), 500)}`, DELAY_MS);
}

export const nodeActs = (access: ServicesAccess) => ({
  /**
   * Moves what must go from a node: each pod as far as its budgets, its routers and its own time to end allow. Waits as
   * long as nothing changes; answers when the node is empty or gone, and now and then when other pods than known are blocked.
   */
  'node.drain': asActivity('drain the node', async (drain: Drain): Promise<Drained> => {
    const signal = Context.current().cancellationSignal;
    const node = await readNodeOf(access.kubernetes, drain, signal);
    if (!node || uidOf(node) !== drain.uid) return { state: 'gone', ready: false, blocked: [] };
    const ready = unreadiness(node) === undefined;
    const all = await podsOn(connectKubernetes(access.kubernetes, signal), drain.node);
    const pods = all.filter((pod) => {
      const view = podView(pod);
      return mustGo(view) && !cameLater(view, drain.cordonedAt);
    });
    if (pods.length === 0) {
      // Without `known` the time of the drain is over.
      if (ready && drain.known !== undefined) mustHaveUnmounted(node, all);
      return { state: 'empty', ready, blocked: [] };
    }
    const left = await moveOn(access, pods, drain, signal);
    const blocked = left.flatMap((one) => one.blocked ?? []);
    const until = left
      .flatMap((one) => one.until ?? [])
      .toSorted()
      .at(-1);
    const { known } = drain;
    const isNews = known === undefined || (blockedKey(blocked) !== known.blocked && isDue());
    if (isNews || ready !== known.ready)
      return { state: 'left', ready, blocked, ...(until === undefined ? {} : { until }) };
    const why = [
      ...(until === undefined ? [] : [`some may take until ${moment(until)}`]),
      ...(blocked.length > 0 ? [blockedText(blocked)] : []),
    ];
    throw new NotYet(
      [
        `waiting for ${pods.length} ${pods.length === 1 ? 'pod' : 'pods'} to leave node "${drain.node}"`,
        ...why,
      ].join('; '),
      Math.max(DELAY_MS, ...left.map(({ pauseMs = 0 }) => pauseMs)),
    );
  }),
});
