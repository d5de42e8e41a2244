import type { MachineRole } from '../../pki/facts.ts';
import { roleOfMachine } from '../layout/machine-names.ts';
import { minorVersionOf } from '../spec/versions.ts';

const KUBELETS = 'a kubelet must not be newer than an API server, or more than three minor versions older';

/**
 * The allowed Kubernetes version skew: how many minor versions a joining machine can be ahead of an existing one.
 * https://kubernetes.io/releases/version-skew-policy/
 */
const SKEWS = [
  {
    joins: 'director',
    beside: 'director',
    least: 0,
    most: 1,
    why: 'API servers cannot skip a minor version or be downgraded',
  },
  { joins: 'director', beside: 'worker', least: 0, most: 3, why: KUBELETS },
  { joins: 'worker', beside: 'director', least: -3, most: 0, why: KUBELETS },
] as const;

/**
 * Returns the "expected" text of a validation error if a joining machine's Kubernetes version would violate the version
 * skew policy, or `undefined` if it is allowed.
 *
 * @param running the versions of the existing machines, by machine name
 */
export function versionSkewProblem(
  role: MachineRole,
  version: string,
  running: Readonly<Record<string, string>>,
): string | undefined {
  for (const [machine, has] of Object.entries(running)) {
    const skew = SKEWS.find(({ joins, beside }) => joins === role && beside === roleOfMachine(machine));
    if (skew === undefined) continue;
    const from = minorVersionOf(has) + skew.least;
    const to = minorVersionOf(has) + skew.most;
    if (minorVersionOf(version) < from || minorVersionOf(version) > to)
      return `Kubernetes 1.${from} to 1.${to}, not ${version}, since ${machine} has ${has}: ${skew.why}`;
  }
  return undefined;
}

/**
 * Returns the "expected" text of a validation error if a director with this etcd version could not join the running
 * ones. etcd moves up one minor version at a time, and a member refuses to join a cluster of a newer version.
 *
 * @param running the etcd versions of the directors, by machine name. Unknown versions are not checked.
 */
export function etcdSkewProblem(
  version: string | undefined,
  running: Readonly<Record<string, string | undefined>>,
): string | undefined {
  for (const [machine, has] of Object.entries(running)) {
    if (version === undefined || has === undefined) continue;
    const next = `${has.split('.')[0]}.${minorVersionOf(has) + 1}`;
    if (version !== has && version !== next)
      return `an image with etcd ${has} or ${next}, not ${version}, since ${machine} has ${has}: etcd cannot skip a minor version or be downgraded`;
  }
  return undefined;
}
