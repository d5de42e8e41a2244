import type { V1Node, V1Taint } from '@kubernetes/client-node';
import { connectKubernetes, type KubernetesAccess } from './client.ts';
import { orNoObject } from './errors.ts';
import { differences, given } from '../aws/tags.ts';
import type { Found } from '../aws/found.ts';

/** Identifies a node and its EC2 instance in a plan. */
export interface NodePlan {
  readonly node: string;
  readonly instanceId: string;
}

/** The instance id in a node's provider id, such as `aws:///eu-west-1a/i-0abc`. */
export const instanceOf = (node: V1Node): string | undefined => node.spec?.providerID?.split('/').at(-1);

export const readNode = (
  access: KubernetesAccess,
  name: string,
  signal: AbortSignal,
): Promise<V1Node | undefined> => orNoObject(connectKubernetes(access, signal).core.readNode({ name }));

/** Reads the node of an instance. Returns `undefined` if the node of that name belongs to another instance. */
export async function readNodeOf(
  access: KubernetesAccess,
  { node: name, instanceId }: NodePlan,
  signal: AbortSignal,
): Promise<V1Node | undefined> {
  const node = await readNode(access, name, signal);
  return node && instanceOf(node) === instanceId ? node : undefined;
}

export const uidOf = (node: V1Node): string => given(node.metadata?.uid, 'uid');

/** The values of the given labels on a node; `null` for missing labels. */
export const labelsOn = ({ metadata }: V1Node, keys: readonly string[]): Record<string, string | null> =>
  Object.fromEntries(keys.map((key) => [key, metadata?.labels?.[key] ?? null]));

/** Builds a resource handler's `describe` result for a node. The node of another instance is not `owned`. */
export function foundNode(node: V1Node, { instanceId }: NodePlan): Found<{ id: string }> {
  const mismatch = differences({ instance: [instanceOf(node), instanceId] });
  return { ref: { id: uidOf(node) }, owned: mismatch.length === 0, attempt: 0, mismatch };
}

/** The kubelet's reason why a node is not ready; `undefined` if it is ready. */
export function unreadiness(node: V1Node): string | undefined {
  const ready = node.status?.conditions?.find(({ type }) => type === 'Ready');
  if (ready?.status === 'True') return undefined;
  return ready ? `${ready.reason ?? 'Unknown'}: ${ready.message ?? ''}` : 'the kubelet has not reported yet';
}

export interface NodeChange {
  readonly annotations?: Readonly<Record<string, string | null>>;
  readonly labels?: Readonly<Record<string, string | null>>;
  readonly taints?: readonly V1Taint[];
  readonly unschedulable?: boolean | null;
}

/** Fails with a conflict if the node has changed since it was read. */
export async function patchNode(
  access: KubernetesAccess,
  node: V1Node,
  { annotations, labels, ...spec }: NodeChange,
  signal: AbortSignal,
): Promise<void> {
  await connectKubernetes(access, signal).core.patchNode({
    name: given(node.metadata?.name, 'name'),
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
