/** Decides whether the control plane can do without one of its nodes. */
import type { NodeFacts } from './evidence.ts';

const ETCD_ROLE = 'node-role.kubernetes.io/etcd';
const ROLES = [
  'node-role.kubernetes.io/control-plane',
  'node-role.kubernetes.io/controlplane',
  'node-role.kubernetes.io/master',
  ETCD_ROLE,
];

export const hasControlPlaneRole = (labels: Readonly<Record<string, string>>): boolean =>
  ROLES.some((role) => role in labels);

/** Whether the static pod of etcd is ready, by node. */
export type EtcdPods = ReadonlyMap<string, boolean>;

/** Without etcd's pods or role label, any control-plane node may be a member. */
export function etcdMembers(nodes: readonly NodeFacts[], pods: EtcdPods): NodeFacts[] {
  const known = nodes.filter(({ name, labels }) => pods.has(name) || ETCD_ROLE in labels);
  return known.length > 0 ? known : nodes.filter(({ isControlPlane }) => isControlPlane);
}

const MIN_MEMBERS = 3;

export function whyTooFewMembers(name: string, members: readonly NodeFacts[]): string | undefined {
  if (members.length >= MIN_MEMBERS || !members.some((one) => one.name === name)) return undefined;
  return `etcd would lose its quorum without ${name}: it runs on ${members.length} of the nodes, and needs ${MIN_MEMBERS}`;
}

export function whyControlPlaneNeeds(
  name: string,
  nodes: readonly NodeFacts[],
  pods: EtcdPods,
): string | undefined {
  const down = nodes.find(
    (one) =>
      one.name !== name && one.isControlPlane && (one.notReady !== undefined || pods.get(one.name) === false),
  );
  if (down === undefined) return whyTooFewMembers(name, etcdMembers(nodes, pods));
  return `etcd could lose its quorum: ${down.notReady ? `node ${down.name}` : `its pod on ${down.name}`} is not ready`;
}
