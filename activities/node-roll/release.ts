/** Gives back the nodes of a roll that has stopped. */
import { withoutNode, type RollRecord } from '../../domain/node-roll/record.ts';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import { nodeNotReadyReason, readNode } from '../cloud/kubernetes/nodes.ts';
import { uncordon } from './nodes.ts';
import { deleteProbePods } from './probe.ts';
import type { RollSession } from './session.ts';

/** Uncordons the ready nodes whose action has not started. They get their turn again, after the checks. */
export async function releaseUntouchedNodes(
  { access, store }: Pick<RollSession, 'access' | 'store'>,
  signal: AbortSignal,
): Promise<RollRecord> {
  // From here on, an activity that is still running can start no action. A node whose action is being repeated has a boot id.
  let record = await store.update((now) => ({
    ...now,
    active: now.active.map((one) => (one.bootId === undefined ? { ...one, stage: 'chosen' } : one)),
  }));
  await deleteProbePods(connectKubernetes(access, signal), record.probe.namespace);
  const untouched = record.active.filter(({ bootId }) => bootId === undefined);
  for (const { name, machine, isControlPlane } of untouched.toReversed()) {
    const node = await readNode(access, name, signal);
    if (node && nodeNotReadyReason(node) !== undefined) continue;
    await uncordon(access, name, signal);
    record = await store.update((now) => {
      const others = withoutNode(now, name);
      return { ...others, pending: [{ name, machine, isControlPlane }, ...others.pending] };
    });
  }
  return record;
}
