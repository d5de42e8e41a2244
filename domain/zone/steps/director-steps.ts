import { ETCD_CLUSTERS, peerUrl, type EtcdCluster } from '../../etcd/clusters.ts';
import { etcdMemberName, type MachineConfigInput } from '../../machine-config.ts';
import type { PlannedStep, StepName } from '../../plan.ts';
import type { EtcdMembership } from '../../resources/etcd-member.ts';
import { machinesWithRole, type MachinePlan, type ZoneLayout } from '../layout/layout.ts';
import { certificatesStep, instanceStep } from './machine-steps.ts';

const etcdMemberStepId = (machine: string, cluster: EtcdCluster): StepName<'etcd-member'> =>
  `machines/${machine}/etcd-member-${cluster}`;
const etcdVoterStepId = (machine: string, cluster: EtcdCluster): StepName<'etcd-voter'> =>
  `machines/${machine}/etcd-voter-${cluster}`;

type Director = Pick<MachinePlan, 'slot' | 'privateIp'>;

/** A director's memberships, one for each etcd cluster. */
export const etcdMembersOf = ({ slot, privateIp }: Director): EtcdMembership[] =>
  ETCD_CLUSTERS.map((cluster) => ({
    cluster,
    name: etcdMemberName(slot),
    peerUrl: peerUrl(cluster, privateIp),
  }));

/** Configures a joining director's etcd members to join the existing clusters instead of bootstrapping new ones. */
export const joiningDirectorConfig = (config: MachineConfigInput): MachineConfigInput => ({
  ...config,
  cluster: {
    ...config.cluster,
    etcd: { ...config.cluster.etcd, initialState: 'existing' },
    discovery: { ...config.cluster.discovery, initialState: 'existing' },
  },
});

/**
 * Adds the etcd steps of a joining director: it becomes a learner before its instance starts, and is promoted last. A
 * rollback therefore removes the voting member while it still runs, so that a two-member cluster does not lose quorum.
 */
export function withEtcdMemberSteps(
  layout: ZoneLayout,
  machine: MachinePlan,
  steps: readonly PlannedStep[],
): PlannedStep[] {
  const { name, role } = machine;
  const others = machinesWithRole(layout, 'director').filter((one) => one.name !== name);
  const common = { name: `${layout.domain}-${name}`, role };
  const members = etcdMembersOf(machine).flatMap((member): PlannedStep[] => [
    {
      ...common,
      step: etcdMemberStepId(name, member.cluster),
      kind: 'etcd-member',
      summary: `adding ${name} to etcd "${member.cluster}" as a learner`,
      plan: { ...member, others: peerUrlsByName(others, member.cluster) },
    },
    {
      ...common,
      step: etcdVoterStepId(name, member.cluster),
      kind: 'etcd-voter',
      summary: `promoting ${name} in etcd "${member.cluster}"`,
      plan: member,
      after: [etcdMemberStepId(name, member.cluster), certificatesStep(name)],
    },
  ]);
  const memberSteps = ETCD_CLUSTERS.map((cluster) => etcdMemberStepId(name, cluster));
  const waits = (step: PlannedStep): PlannedStep =>
    step.step === instanceStep(name) ? { ...step, after: [...(step.after ?? []), ...memberSteps] } : step;
  return [...steps.map(waits), ...members];
}

const peerUrlsByName = (others: readonly Director[], cluster: EtcdCluster): Record<string, string> =>
  Object.fromEntries(
    others.map(({ slot, privateIp }) => [etcdMemberName(slot), peerUrl(cluster, privateIp)]),
  );
