/** Extends the handlers of a drain's steps to concurrent drains and to surge pods. */
import type { V1Node } from '@kubernetes/client-node';
import { NotYet } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import { patchNode } from '../cloud/kubernetes/nodes.ts';
import { labelReplacementNodes } from '../cloud/kubernetes/placements.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import type { HandlerSettings, ResourceHandler } from '../runtime/handler-types.ts';
import type { ServicesAccess } from '../service/access.ts';
import { listSurgePods } from '../service/surge-pod-sets.ts';
import { withDrainLock } from './drain-lock.ts';
import { nodeCordonHandler, nodeDeregistrationHandler } from './node-handlers.ts';
import { lacksRoom } from './surge-pods.ts';
import { stopSurgePod } from '../service/stop-surge-pods.ts';
import { chooseReplacementNodes, SUCCESSORS, successorsIn } from './successors.ts';

/** Cordons one node at a time. Otherwise two nodes could choose each other, or the same node, as their takeover node. */
export function serialCordonHandler(
  { kubernetes, discovery }: ServicesAccess,
  settings: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'node-cordon'>, RefOf<'node-cordon'>> {
  const handler = nodeCordonHandler(kubernetes, settings);
  return {
    ...handler,
    create: (plan, context) =>
      withDrainLock(discovery, 'cordon', async () => {
        const ref = await handler.create(plan, context);
        await handler.complete?.(ref, plan, context);
        return ref;
      }),
  };
}

/** Lets the services that found no takeover node at the cordon use a node that has joined since. */
export async function addMissingTakeoverNodes(
  { kubernetes }: ServicesAccess,
  node: V1Node,
  signal: AbortSignal,
): Promise<void> {
  const cluster = connectKubernetes(kubernetes, signal);
  const known = successorsIn(node);
  const all = { ...(await chooseReplacementNodes(cluster, node, true)), ...known };
  if (Object.keys(all).length > Object.keys(known).length)
    await patchNode(kubernetes, node, { annotations: { [SUCCESSORS]: JSON.stringify(all) } }, signal);
  await labelReplacementNodes(cluster, node, all, true);
}

/** How long an undo waits for surge pods to stop. It leaves the rest to the borders, and goes on to uncordon the node. */
const UNDO_MS = 60_000;

/** Undoes a drain: registers the node's instances again, and stops their surge pods. */
export function drainUndoHandler(
  access: ServicesAccess,
): ResourceHandler<PlanOf<'node-withdrawal'>, RefOf<'node-withdrawal'>> {
  const handler = nodeDeregistrationHandler(access.kubernetes);
  const stoppable = async (node: string, signal: AbortSignal) => {
    const all =
      activityAgeMs() > UNDO_MS
        ? []
        : await listSurgePods(connectKubernetes(access.kubernetes, signal), node);
    return all.filter(({ original }) => !lacksRoom(original));
  };
  return {
    ...handler,

    async describe(plan, context) {
      if ((await stoppable(plan.node, context.signal)).length === 0) return handler.describe(plan, context);
      return [{ ref: { id: plan.node, by: context.owner.operation }, owned: true, attempt: 0, mismatch: [] }];
    },

    async remove(ref, plan, context) {
      await handler.remove(ref, plan, context);
      const undo = {
        access,
        operation: ref.by,
        cluster: connectKubernetes(access.kubernetes, context.signal),
      };
      const waits = await Promise.all(
        (await stoppable(ref.id, context.signal)).map((one) => stopSurgePod(undo, one)),
      );
      if (waits.some((wait) => wait !== undefined))
        throw new NotYet(`waiting for the surge pods of node "${ref.id}" to stop`, 500);
    },
  };
}
