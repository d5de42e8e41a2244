import type { MachineRole } from '../../pki/facts.ts';
import { machineNamed } from '../layout/machine-names.ts';
import { minorOf } from '../spec/versions.ts';

const KUBELETS = 'no kubelet is newer than an API server, or more than three minor versions older';

/**
 * By how many minor versions a machine that joins may be ahead of one that is there.
 * https://kubernetes.io/releases/version-skew-policy/
 */
const SKEWS = [
  {
    joins: 'director',
    beside: 'director',
    least: 0,
    most: 1,
    why: 'API servers skip no minor version, and never go back',
  },
  { joins: 'director', beside: 'worker', least: 0, most: 3, why: KUBELETS },
  { joins: 'worker', beside: 'director', least: -3, most: 0, why: KUBELETS },
] as const;

/**
 * What is expected instead, where a machine with this Kubernetes may not join those that run.
 *
 * @param running their versions, by their names
 */
export function skewOf(
  role: MachineRole,
  version: string,
  running: Readonly<Record<string, string>>,
): string | undefined {
  for (const [machine, has] of Object.entries(running)) {
    const skew = SKEWS.find(({ joins, beside }) => joins === role && beside === machineNamed(machine)?.role);
    if (skew === undefined) continue;
    const [from, to] = [minorOf(has) + skew.least, minorOf(has) + skew.most];
    if (minorOf(version) < from || minorOf(version) > to)
      return `Kubernetes 1.${from} to 1.${to}, not ${version}, since ${machine} has ${has}: ${skew.why}`;
  }
  return undefined;
}
