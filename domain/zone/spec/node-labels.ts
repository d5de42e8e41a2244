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

/** Returns the node labels that mark membership in the given scheduling groups. */
export const labelsForSchedulingGroups = (groups: readonly string[]): Labels =>
  Object.fromEntries(groups.map((group) => [`${GROUP_LABEL_PREFIX}${group}`, 'true']));
export const schedulingGroupsInLabels = (labels: Labels): string[] => namesBelow(GROUP_LABEL_PREFIX, labels);

/** Returns the label key that marks the nodes chosen for a service. The label's value is their scheduling group. */
export const servicePlacementLabelKey = (service: string): string => `${SERVICE}${service}`;
export const servicesFromPlacementLabels = (labels: Labels): string[] => namesBelow(SERVICE, labels);

/** The value of that label on a standby node that the directors have opened to the instances of an unreachable node. */
export const TAKEOVER_PLACEMENT = 'zonewright.takeover';

/** True if an operation has placed the service on the node. */
export const isAssignedNode = (labels: Labels, service: string): boolean =>
  ![undefined, TAKEOVER_PLACEMENT].includes(labels[servicePlacementLabelKey(service)]);

/**
 * Label and taint of nodes in a pool with `pods: false`. Only pods that tolerate all taints, like CoreDNS, run there.
 */
export const NO_PODS_LABEL = 'zonewright.dev/no-pods';

/** The number in a worker node's machine name. No two nodes of a zone have the same. */
export const SLOT_LABEL = 'zonewright.dev/slot';
export const nodeAcceptsPods = (labels: Labels = {}): boolean => !(NO_PODS_LABEL in labels);
