import type { MachineConfigInput } from '../../machine-config.ts';
import { externalHostsSetting } from '../../machines/host-relay.ts';
import { monitoringSetting } from '../../machines/monitoring.ts';
import { networkPolicySetting } from '../../machines/network-policy.ts';
import { AUTHORITY_IDS, SERVICE_ACCOUNT_KEY } from '../../pki/authorities.ts';
import { nodeName, type MachineRole } from '../../pki/facts.ts';
import { SECRETS_ENCRYPTION_KEY } from '../../pki/secrets-encryption.ts';
import { output, type OutputReference, type PlannedStep, type StepName } from '../../plan.ts';
import {
  certificateAuthoritiesFolder,
  certificateAuthorityStepId,
  instanceProfileStep,
  iamRoleStep,
} from './access-steps.ts';
import { machineConfig } from '../layout/machine-config.ts';
import { planApiServerDnsRecords, publicDnsStepIds } from '../dns/dns-steps.ts';
import { machinesWithRole, type MachinePlan, type ZoneLayout } from '../layout/layout.ts';
import {
  borderAddressStep,
  hasNatGateway,
  privateRouteStep,
  PUBLIC_ROUTE_STEP,
  ROUTE_TABLES,
  routeTableStep,
  subnetStep,
} from './network-steps.ts';
import { privateDnsRecordSteps } from '../dns/private-names.ts';
import { pickInstanceOptions } from '../../resources/instance-options.ts';
import { securityGroupRulesStep, securityGroupStep } from './rules.ts';
import { persistentResourceSteps, persistentVolumeAndEniSettings } from './slot-steps.ts';
import { pickPoolSettings } from '../../resources/instance-pool-settings.ts';
import { poolSecurityGroupsNeededBy } from './pool-security-groups.ts';
import { ingressSetting } from '../../machines/ingress.ts';

/** Renders a machine's user data. Injected, because `domain/` must not import `machine/`. */
export type RenderUserData = (config: MachineConfigInput) => string;

export const instanceStep = (machine: string): StepName<'instance'> => `machines/${machine}/instance`;
export const certificatesStep = (machine: string): StepName<'machine-certificates'> =>
  `machines/${machine}/certificates`;
export const nodeAdmissionStepId = (machine: string): StepName<'node-admission'> =>
  `machines/${machine}/admission`;
/**
 * Id of the step that tracks a machine's Kubernetes Node. Initial nodes have none, as their rollback deletes the whole
 * zone.
 */
export const kubernetesNodeStepId = (machine: string): StepName<'node'> => `machines/${machine}/node`;
export const discoveryMemberStepId = (machine: string): StepName<'discovery-member'> =>
  `machines/${machine}/discovery`;
const elasticIpStep = (machine: string): StepName<'elastic-ip-association'> =>
  `machines/${machine}/elastic-ip`;
const podRouteStep = (machine: string, table: string): StepName<'route'> =>
  `machines/${machine}/pod-route-${table}`;

/** Plans the steps of every machine: its instance, its related resources, and finally making its node schedulable. */
export const machineSteps = (layout: ZoneLayout, userDataOf: RenderUserData): PlannedStep[] =>
  layout.machines.flatMap((machine) => [
    ...persistentResourceSteps(layout, machine),
    instance(layout, machine, userDataOf),
    ...(machine.role === 'border' ? [elasticIp(layout, machine)] : []),
    ...privateDnsRecordSteps(layout, machine, output(instanceStep(machine.name))),
    certificates(layout, machine),
    ...planApiServerDnsRecords(layout, machine, certificatesStep(machine.name)),
    ...podRoutes(layout, machine),
    ...(machine.role === 'director' ? [] : [discovery(layout, machine)]),
    ...(machine.role === 'worker' ? [admission(layout, machine)] : []),
  ]);

const nameOf = ({ domain }: ZoneLayout, { name }: MachinePlan): string => `${domain}-${name}`;

function instance(layout: ZoneLayout, machine: MachinePlan, userDataOf: RenderUserData): PlannedStep {
  const { name, role, subnet, privateIp, instanceType, rootVolume } = machine;
  const { expiresAt } = layout.facts;
  return {
    step: instanceStep(name),
    kind: 'instance',
    name: nameOf(layout, machine),
    role,
    summary: `starting ${name}, a ${instanceType}, at ${privateIp}`,
    plan: {
      imageId: layout.facts.imageId,
      instanceType,
      root: { encrypted: true, volume: rootVolume },
      ...pickInstanceOptions(machine),
      ...pickPoolSettings(machine),
      ...(machine.pool !== undefined && { pool: machine.pool }),
      ...persistentVolumeAndEniSettings(layout, machine),
      ...(machine.etcdQuotaGib === undefined ? {} : { etcdQuotaGib: machine.etcdQuotaGib }),
      subnetId: output(subnetStep(subnet)),
      privateIp,
      // A border has an Elastic IP.
      ...(role !== 'border' && !hasNatGateway(layout) && { publicIp: true }),
      securityGroupIds: [output(securityGroupStep(role))],
      profileName: output(instanceProfileStep(role), 'profileName'),
      userData: userDataOf({ ...machineConfig(layout, machine), ...(expiresAt && { expiresAt }) }),
      shutdownBehavior: expiresAt === undefined ? 'stop' : 'terminate',
      // Worker nodes forward the packets of their pods, so they need EC2's source/destination check disabled.
      sourceDestCheck: role !== 'worker',
    },
    after: [
      securityGroupRulesStep(role),
      ...poolSecurityGroupsNeededBy(layout.spec, machine),
      ...egressRoutes(machine),
      ...(role === 'border' ? publicDnsStepIds(layout) : []),
    ],
  };
}

/**
 * Returns the ids of the route steps that give a machine internet access at boot, directly or through a NAT gateway.
 */
const egressRoutes = ({ role, subnet }: MachinePlan): string[] =>
  role === 'border'
    ? [PUBLIC_ROUTE_STEP]
    : [privateRouteStep(subnet.replace('private-', '')), PUBLIC_ROUTE_STEP];

const elasticIp = (layout: ZoneLayout, machine: MachinePlan): PlannedStep => ({
  step: elasticIpStep(machine.name),
  kind: 'elastic-ip-association',
  name: nameOf(layout, machine),
  role: machine.role,
  summary: `associating the Elastic IP of ${machine.name}`,
  plan: {
    allocationId: output(borderAddressStep(machine.slot)),
    networkInterfaceId: output(instanceStep(machine.name), 'networkInterfaceId'),
  },
});

const getsSecretsKey = ({ spec }: ZoneLayout, { role }: MachinePlan): boolean =>
  role === 'director' && spec.kubernetes.encryptSecrets === true;

const certificates = (layout: ZoneLayout, machine: MachinePlan): PlannedStep => ({
  step: certificatesStep(machine.name),
  kind: 'machine-certificates',
  name: nameOf(layout, machine),
  role: machine.role,
  summary: `signing the certificates of ${machine.name}`,
  plan: {
    bucket: layout.facts.bucket,
    ...(layout.facts.storePrefix === '' ? {} : { storePrefix: layout.facts.storePrefix }),
    authorities: certificateAuthoritiesFolder(layout),
    roleId: output(iamRoleStep(machine.role)),
    instanceId: output(instanceStep(machine.name)),
    role: machine.role,
    facts: {
      domain: layout.domain,
      role: machine.role,
      slot: machine.slot,
      instanceId: output(instanceStep(machine.name)),
      privateIp: machine.privateIp,
      serviceCidr: layout.addresses.serviceCidr,
      ...monitoringSetting(layout.spec),
      ...externalHostsSetting(layout.spec),
      ...networkPolicySetting(machine.role, layout.spec.kubernetes),
      ...ingressSetting(machine.role, layout.spec),
    },
    ...(getsSecretsKey(layout, machine) && { encryptSecrets: true }),
  },
  after: [
    ...AUTHORITY_IDS.map(certificateAuthorityStepId),
    ...(machine.role === 'director' ? [certificateAuthorityStepId(SERVICE_ACCOUNT_KEY.id)] : []),
    ...(getsSecretsKey(layout, machine) ? [certificateAuthorityStepId(SECRETS_ENCRYPTION_KEY.id)] : []),
    // A border needs its Elastic IP to upload its signing requests to the zone store.
    ...(machine.role === 'border' ? [elasticIpStep(machine.name)] : []),
  ],
});

/** Routes a worker node's pod CIDR in every route table, because borders and directors reach pods too. */
const podRoutes = (layout: ZoneLayout, machine: MachinePlan): PlannedStep[] => {
  const { name, podCidr } = machine;
  if (podCidr === undefined) return [];
  return ROUTE_TABLES.map((table) => ({
    step: podRouteStep(name, table),
    kind: 'route',
    name: `${nameOf(layout, machine)}-${table}`,
    role: machine.role,
    summary: `routing pods ${podCidr} to ${name} in route table ${table}`,
    plan: {
      routeTableId: output(routeTableStep(table)),
      destination: podCidr,
      target: { networkInterfaceId: output(instanceStep(name), 'networkInterfaceId') },
    },
  }));
};

/**
 * Plans a machine's access to the service discovery etcd, where worker nodes register pods and borders look them up.
 */
const discovery = (layout: ZoneLayout, machine: MachinePlan): PlannedStep => ({
  step: discoveryMemberStepId(machine.name),
  kind: 'discovery-member',
  name: nameOf(layout, machine),
  role: machine.role,
  summary: `registering ${machine.name} in service discovery`,
  plan: {
    machine: machine.name,
    instanceId: output(instanceStep(machine.name)),
    privateIp: machine.privateIp,
    ...(machine.podCidr === undefined ? {} : { podCidr: machine.podCidr }),
    ...(machine.role === 'worker' && layout.spec.router === 'every-node' ? { router: true } : {}),
  },
  after: controlPlane(layout),
});

/** Returns the ids of the steps that must finish before the border's Temporal worker can reach the directors. */
const controlPlane = (layout: ZoneLayout): string[] =>
  (['border', 'director'] as const)
    .flatMap((role) => machinesWithRole(layout, role))
    .map(({ name }) => certificatesStep(name));

/** Makes a node schedulable, once its pods are routable and the border can reach the API server. */
const admission = (layout: ZoneLayout, machine: MachinePlan): PlannedStep => ({
  step: nodeAdmissionStepId(machine.name),
  kind: 'node-admission',
  name: nameOf(layout, machine),
  role: machine.role,
  summary: `waiting for node ${machine.name} and making it schedulable`,
  plan: {
    node: plannedNodeName(machine.name, machine.role),
    instanceId: output(instanceStep(machine.name)),
    labels: machine.labels ?? {},
  },
  after: [
    ...ROUTE_TABLES.map((table) => podRouteStep(machine.name, table)),
    certificatesStep(machine.name),
    discoveryMemberStepId(machine.name),
    ...controlPlane(layout),
  ],
});

/** Returns a placeholder for a machine's Kubernetes Node name, which is resolved once its instance id is known. */
export const plannedNodeName = (
  machine: string,
  role: MachineRole,
): OutputReference<string> & { readonly format: string } => ({
  ...output(instanceStep(machine)),
  format: nodeName({ instanceId: '{}', role }),
});
