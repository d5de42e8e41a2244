/** Decides whether a node has come back from its action. `Ready` alone is no evidence, because it stays for most of a minute. */
import type { ActiveNode, RollRecord } from './record.ts';

export interface NodeFacts {
  readonly name: string;
  readonly uid: string;
  /** A short hash of the machine id and the system UUID. Clones of an image can share one of them. */
  readonly machine: string;
  readonly bootId: string;
  readonly kubeletVersion: string;
  readonly notReady: string | undefined;
  readonly isCordoned: boolean;
  readonly isControlPlane: boolean;
  readonly labels: Readonly<Record<string, string>>;
}

/** Apart from a kubelet version. */
export const EXPECTATIONS: readonly string[] = ['reboot', 'replace', 'removal', 'nothing'];

export const isKubeletVersion = (expect: string): boolean => /^v\d+\.\d+\.\d+([-+][\w.+-]+)?$/.test(expect);

export const deletesMachines = (expect: string): boolean => expect === 'replace' || expect === 'removal';

/** `v1.34.3` also stands for a distribution's build of it, such as `v1.34.3+k3s1`. */
export const runsVersion = ({ kubeletVersion }: NodeFacts, version: string): boolean =>
  kubeletVersion === version || kubeletVersion.replace(/[-+].*/, '') === version;

/** The node that has come back, `removed` if none is to come, or why there is no evidence yet. */
export type Evidence = NodeFacts | 'removed' | { readonly lacking: string };

/**
 * @param present the Node that has the rolled node's name now
 * @param selected the nodes that could be its replacement
 */
export function findEvidence(
  record: RollRecord,
  rolled: ActiveNode,
  present: NodeFacts | undefined,
  selected: readonly NodeFacts[],
): Evidence {
  const { expect } = record.intent;
  if (deletesMachines(expect)) {
    if (present?.machine === rolled.machine)
      return {
        lacking: `the Node is still there${present.notReady ? ', but not ready; delete it if its machine is gone' : ''}`,
      };
    return expect === 'removal' ? 'removed' : findReplacement(record, rolled, present, selected);
  }
  if (present === undefined) return { lacking: 'the Node has been deleted' };
  if (expect === 'reboot' && present.bootId === rolled.bootId)
    return {
      lacking: `it still reports its old boot id${present.notReady ? `, and is not ready: ${present.notReady}` : ''}`,
    };
  if (isKubeletVersion(expect) && !runsVersion(present, expect))
    return { lacking: `its kubelet is ${present.kubeletVersion}, and not ${expect}` };
  return unlessNotReady(present);
}

function findReplacement(
  { machines, active }: RollRecord,
  { laterMachines = [] }: ActiveNode,
  present: NodeFacts | undefined,
  selected: readonly NodeFacts[],
): Evidence {
  // A machine that takes over the name of another rolled node replaces that node.
  const isTaken = ({ name }: NodeFacts): boolean =>
    active.some((other) => other.name === name || other.returned?.name === name);
  const earlier = new Set([...machines, ...laterMachines]);
  const fresh = present
    ? [present]
    : selected.filter((node) => !earlier.has(node.machine) && !node.isControlPlane && !isTaken(node));
  const best = fresh.find(({ notReady }) => notReady === undefined) ?? fresh[0];
  return best
    ? unlessNotReady(best)
    : { lacking: 'the Node is gone, and no new machine has joined among the selected nodes' };
}

const unlessNotReady = (node: NodeFacts): Evidence =>
  node.notReady === undefined ? node : { lacking: `${node.name} is not ready: ${node.notReady}` };

/** Whether the evidence also shows that the action has taken its node down. */
export const takesNodeDown = (expect: string): boolean => expect === 'reboot' || deletesMachines(expect);

/** A kubelet renews its Lease every ten seconds. */
export const KUBELET_REPORT_MS = 15_000;
