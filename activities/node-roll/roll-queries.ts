import { NotYet } from '../../domain/errors.ts';
import { KUBELET_REPORT_MS } from '../../domain/node-roll/evidence.ts';
import { whyControlPlaneNeeds } from '../../domain/node-roll/quorum.ts';
import { nextBatch, type Stage } from '../../domain/node-roll/record.ts';
import type { NodeRollResult } from '../../domain/operations/node-roll.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { readNode } from '../cloud/kubernetes/nodes.ts';
import { newestVersion, readNodeLeases, readWorkloads } from '../node/workload-readings.ts';
import { asActivity } from '../runtime/failures.ts';
import { factsOf, listNodeFacts, readEtcdPods } from './nodes.ts';
import { activitySignal, pollQuickly, type RollSession } from './session.ts';

export interface NextBatch {
  readonly nodes: readonly { readonly name: string; readonly stage: Stage }[];
  /** True if an earlier process has begun these nodes. */
  readonly isBegun: boolean;
  readonly rolled: number;
  readonly hasSkipped: boolean;
  /** The value of `--expect`. */
  readonly expect: string;
}

const MAX_LISTED = 50;

export const rollQueries = ({ access, store, plan, settings }: RollSession) => ({
  /** Returns no nodes at the end of the roll. */
  'roll.next': asActivity('choose the next nodes', async (_input: object): Promise<NextBatch> => {
    const record = await store.read();
    const { active, rolled } = record;
    const nodes =
      active.length > 0
        ? active
        : nextBatch(record, plan.batchSize).map(({ name }) => ({ name, stage: 'chosen' as const }));
    return {
      nodes: nodes.map(({ name, stage }) => ({ name, stage })),
      isBegun: active.length > 0,
      rolled,
      hasSkipped: record.skipped.length > 0,
      expect: settings.expect,
    };
  }),

  /** Waits until a node is ready for its turn, unless it has left the cluster. */
  'roll.nodeReady': asActivity('check the node', async ({ node: name }: { readonly node: string }) => {
    const node = await readNode(access, name, activitySignal());
    const { notReady, isControlPlane } = node ? factsOf(node) : {};
    if (notReady !== undefined) throw new NotYet(`it is not ready: ${notReady}`, 2_000);
    if (isControlPlane) await requireQuorumWithout(access, name);
  }),

  'roll.result': asActivity('sum up the roll', async (_input: object): Promise<NodeRollResult> => {
    const [record, workloads] = await Promise.all([store.read(), readWorkloads(access, activitySignal())]);
    const onOneNode = workloads.filter(({ nodes }) => nodes.length > 1 && new Set(nodes).size === 1);
    return {
      rolled: record.rolled,
      gone: record.gone.slice(0, MAX_LISTED),
      skipped: record.skipped.slice(0, MAX_LISTED),
      unchecked: record.unchecked.slice(0, MAX_LISTED),
      onOneNode: onOneNode.slice(0, MAX_LISTED).map(({ name }) => name),
    };
  }),
});

/** @throws {NotYet} unless the other control-plane nodes are healthy, and have reported since this call began */
export async function requireQuorumWithout(
  access: KubernetesAccess,
  name: string,
  prefix = '',
): Promise<void> {
  const signal = activitySignal();
  const before = newestVersion(await readNodeLeases(access, signal));
  const check = async (): Promise<void> => {
    const leases = await readNodeLeases(access, signal);
    const [nodes, pods] = await Promise.all([listNodeFacts(access, signal), readEtcdPods(access, signal)]);
    const silent = nodes.find(
      (one) => one.isControlPlane && one.name !== name && (leases.get(one.name) ?? before + 1n) <= before,
    );
    const why =
      whyControlPlaneNeeds(name, nodes, pods) ??
      (silent && `etcd could lose its quorum: node ${silent.name} does not report`);
    if (why !== undefined) throw new NotYet(prefix + why, 1_000);
  };
  await pollQuickly(check, KUBELET_REPORT_MS);
}
