import { output, type PlannedStep, type StepName } from '../../plan.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { subnetStep, hasNatGateway } from './network-steps.ts';
import { securityGroupStep } from './rules.ts';
import type { Volume } from '../../volume.ts';

export const networkInterfaceStep = (machine: string): StepName<'network-interface'> =>
  `machines/${machine}/interface`;
export const etcdVolumeStep = (machine: string): StepName<'data-volume'> => `machines/${machine}/etcd-volume`;
export const dataVolumeStep = (machine: string): StepName<'data-volume'> => `machines/${machine}/data-volume`;

/**
 * Plans the resources that outlive a machine and pass to its replacement. A director with an etcd volume keeps that
 * volume and its network interface, so the replacement is the same etcd member. A worker node keeps its data volume.
 */
export function persistentResourceSteps(layout: ZoneLayout, machine: MachinePlan): PlannedStep[] {
  const { name, role, subnet, privateIp, availabilityZone, etcdVolume, dataVolume } = machine;
  const common = { name: `${layout.domain}-${name}`, role };
  const volumeAt = (step: StepName<'data-volume'>, of: string, volume: Volume): PlannedStep => ({
    ...common,
    step,
    kind: 'data-volume',
    summary: `creating the ${of} volume of ${name} in ${availabilityZone}`,
    plan: { availabilityZone, encrypted: true, volume },
  });
  if (dataVolume !== undefined) return [volumeAt(dataVolumeStep(name), 'data', dataVolume)];
  if (etcdVolume === undefined) return [];
  // A launch can request a public address only for a new interface. That interface gets the same private address.
  if (!hasNatGateway(layout)) return [volumeAt(etcdVolumeStep(name), 'etcd', etcdVolume)];
  return [
    {
      ...common,
      step: networkInterfaceStep(name),
      kind: 'network-interface',
      summary: `reserving ${privateIp} for ${name}`,
      plan: {
        subnetId: output(subnetStep(subnet)),
        privateIp,
        securityGroupIds: [output(securityGroupStep(role))],
      },
    },
    volumeAt(etcdVolumeStep(name), 'etcd', etcdVolume),
  ];
}

/** Returns the instance settings that attach the machine's persistent volume and network interface, if it has them. */
export const persistentVolumeAndEniSettings = (
  layout: ZoneLayout,
  { name, etcdVolume, dataVolume }: MachinePlan,
) =>
  dataVolume
    ? { volumeId: output(dataVolumeStep(name)) }
    : etcdVolume && {
        ...(hasNatGateway(layout) && { networkInterfaceId: output(networkInterfaceStep(name)) }),
        volumeId: output(etcdVolumeStep(name)),
      };
