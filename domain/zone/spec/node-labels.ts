/**
 * Prefix of the node labels that control scheduling. A kubelet cannot set them, so a node cannot attract workloads to
 * itself: https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction
 */
const RESTRICTED = 'node-restriction.kubernetes.io/';
/** Label key prefix, followed by the name of a scheduling group. */
export const GROUP_LABEL_PREFIX = `group.${RESTRICTED}`;
const SERVICE = `service.${RESTRICTED}`;

type Labels = Readonly<Record<string, string>>;

const namesBelow = (prefix: string, labels: Labels): string[] =>
  Object.keys(labels).flatMap((key) => (key.startsWith(prefix) ? [key.slice(prefix.length)] : []));

/** One label for each scheduling group of a node. */
export const groupLabels = (groups: readonly string[]): Labels =>
  Object.fromEntries(groups.map((group) => [`${GROUP_LABEL_PREFIX}${group}`, 'true']));
export const groupsIn = (labels: Labels): string[] => namesBelow(GROUP_LABEL_PREFIX, labels);

/** Label key of the nodes that a service is placed on. Its value is the group that they were chosen from. */
export const placementLabel = (service: string): string => `${SERVICE}${service}`;
export const servicesIn = (labels: Labels): string[] => namesBelow(SERVICE, labels);

/** Label and taint of nodes in a pool with `pods: false`. Only pods that tolerate all taints, like CoreDNS, run there. */
export const NO_PODS = 'zonewright.dev/no-pods';
export const runsPods = (labels: Labels = {}): boolean => !(NO_PODS in labels);
