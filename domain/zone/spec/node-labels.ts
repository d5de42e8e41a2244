/**
 * Labels of nodes that decide what runs there. Below this domain a kubelet cannot write, so that no machine gives itself
 * work: https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction
 */
const RESTRICTED = 'node-restriction.kubernetes.io/';
/** What follows it in a key is the name of a group. */
export const GROUP = `group.${RESTRICTED}`;
const SERVICE = `service.${RESTRICTED}`;

type Labels = Readonly<Record<string, string>>;

const namesBelow = (prefix: string, labels: Labels): string[] =>
  Object.keys(labels).flatMap((key) => (key.startsWith(prefix) ? [key.slice(prefix.length)] : []));

/** One for each group that a node is in. */
export const groupLabels = (groups: readonly string[]): Labels =>
  Object.fromEntries(groups.map((group) => [`${GROUP}${group}`, 'true']));
export const groupsIn = (labels: Labels): string[] => namesBelow(GROUP, labels);

/** Nodes that a service is placed on bear it; its value is the group that they were chosen from. */
export const placedLabel = (service: string): string => `${SERVICE}${service}`;
export const servicesIn = (labels: Labels): string[] => namesBelow(SERVICE, labels);

/** Label and taint of a node of a pool with `pods: false`. Only what tolerates everything runs there, such as its server of names. */
export const NO_PODS = 'zonewright.dev/no-pods';
export const carriesPods = (labels: Labels = {}): boolean => !(NO_PODS in labels);
