import type { V1Node, V1Taint } from '@kubernetes/client-node';
import { connectKubernetes, type KubernetesAccess } from './client.ts';
import { undefinedIf404 } from './errors.ts';
import { describeDifferences, requireAwsResponseField } from '../aws/tags.ts';
import type { FoundResource } from '../aws/found.ts';

/** Identifies a node and its EC2 instance in a plan. */
export interface PlannedNodeIdentity {
  readonly node: string;
  readonly instanceId: string;
}

/** The instance id in a node's provider id, such as `aws:///eu-west-1a/i-0abc`. */
export const instanceIdOfNode = (node: V1Node): string | undefined =>
  node.spec?.providerID?.split('/').at(-1);

export const readNode = (
  access: KubernetesAccess,
  name: string,
  signal: AbortSignal,
): Promise<V1Node | undefined> => undefinedIf404(connectKubernetes(access, signal).core.readNode({ name }));

/** Reads the node of an instance. Returns `undefined` if the node of that name belongs to another instance. */
export async function readNodeOfInstance(
  access: KubernetesAccess,
  { node: name, instanceId }: PlannedNodeIdentity,
  signal: AbortSignal,
): Promise<V1Node | undefined> {
  const node = await readNode(access, name, signal);
  return node && instanceIdOfNode(node) === instanceId ? node : undefined;
}

export const nodeUid = (node: V1Node): string => requireAwsResponseField(node.metadata?.uid, 'uid');

/** The values of the given labels on a node; `null` for missing labels. */
export const nodeLabelValues = (
  { metadata }: V1Node,
  keys: readonly string[],
): Record<string, string | null> =>
  Object.fromEntries(keys.map((key) => [key, metadata?.labels?.[key] ?? null]));

/** Describes an existing Kubernetes node. It counts as `owned` only if it belongs to the planned EC2 instance. */
export function describeExistingNode(
  node: V1Node,
  { instanceId }: PlannedNodeIdentity,
): FoundResource<{ id: string }> {
  const mismatch = describeDifferences({ instance: [instanceIdOfNode(node), instanceId] });
  return { ref: { id: nodeUid(node) }, owned: mismatch.length === 0, attempt: 0, mismatch };
}

/** The kubelet's reason why a node is not ready; `undefined` if it is ready. */
export function nodeNotReadyReason(node: V1Node): string | undefined {
  const ready = node.status?.conditions?.find(({ type }) => type === 'Ready');
  if (ready?.status === 'True') return undefined;
  return ready ? `${ready.reason ?? 'Unknown'}: ${ready.message ?? ''}` : 'the kubelet has not reported yet';
}

export interface KubernetesNodePatch {
  readonly annotations?: Readonly<Record<string, string | null>>;
  readonly labels?: Readonly<Record<string, string | null>>;
  readonly taints?: readonly V1Taint[];
  readonly unschedulable?: boolean | null;
}

/** Patches a node's annotations, labels and spec. Fails with a conflict if the node has changed since it was read. */
export async function patchNode(
  access: KubernetesAccess,
  node: V1Node,
  { annotations, labels, ...spec }: KubernetesNodePatch,
  signal: AbortSignal,
): Promise<void> {
  await connectKubernetes(access, signal).core.patchNode({
    name: requireAwsResponseField(node.metadata?.name, 'name'),
    body: {
      metadata: {
        resourceVersion: node.metadata?.resourceVersion,
        ...(annotations === undefined ? {} : { annotations }),
        ...(labels === undefined ? {} : { labels }),
      },
      ...(Object.keys(spec).length === 0 ? {} : { spec }),
    },
    fieldManager: 'zonewright',
  });
}

/** True if the kubelet has stopped reporting, as opposed to reporting that it is not ready. */
export const hasStoppedReporting = ({ status }: V1Node): boolean =>
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'Unknown';
