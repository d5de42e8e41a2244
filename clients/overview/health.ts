/** Derives a zone's health from the state of its machines, cluster, services and certificates. */
import type { ClusterState } from '../../domain/cluster.ts';
import { expiryProblems, type ZoneCertificates } from '../../domain/pki/expiry.ts';
import type { MachineView } from '../../planning/zones/machines.ts';
import type { ZoneService } from './services.ts';

export type ZoneHealth = 'healthy' | 'unhealthy' | 'unknown';

export interface ZoneDiagnosis {
  /** `unknown` if no problem was found but EC2 or the cluster did not respond. */
  readonly health: ZoneHealth;
  /** One sentence per problem. */
  readonly problems: readonly string[];
}

export function diagnoseZone(
  machines: readonly MachineView[],
  cluster: ClusterState | undefined,
  services: readonly ZoneService[],
  certificates?: ZoneCertificates,
): ZoneDiagnosis {
  // Do not also report the unresponsive router of a machine that is not running.
  const off = machines.filter(isOff).map(({ instanceId }) => `"${instanceId}"`);
  const problems = [
    ...(certificates === undefined ? [] : expiryProblems(certificates, 'expired')),
    ...machines.flatMap((machine) => machineProblem(machine, cluster) ?? []),
    ...(cluster?.problems ?? []).filter((problem) => !off.some((id) => problem.includes(id))),
    ...services.flatMap(({ service, count, ready }) =>
      ready === null || ready >= count ? [] : `${service}: ${ready} of ${count} instances are ready`,
    ),
  ];
  const isFullyChecked = cluster !== undefined && machines.every(({ state }) => state !== 'unknown');
  return { health: problems.length > 0 ? 'unhealthy' : isFullyChecked ? 'healthy' : 'unknown', problems };
}

const isOff = ({ state }: Pick<MachineView, 'state'>): boolean => state !== 'running' && state !== 'unknown';

function machineProblem(
  { machine, role, state, kubernetes }: MachineView,
  cluster: ClusterState | undefined,
): string | undefined {
  if (isOff({ state })) return `${machine} is ${state}`;
  if (role !== 'worker' || cluster?.nodes === undefined) return undefined;
  if (kubernetes === null) return `${machine} is not a node of the cluster`;
  return kubernetes.unready === undefined ? undefined : `${machine} is not ready: ${kubernetes.unready}`;
}
