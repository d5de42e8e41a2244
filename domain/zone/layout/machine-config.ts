import { AGENTS } from '../../agents.ts';
import { agentSettingsFor } from '../../machines/agent.ts';
import { DISK_DIRECTORIES, etcdMemberName, type MachineConfigInput } from '../../machine-config.ts';
import { directorAddresses, maxDirectors } from './addresses.ts';
import { machinesWithRole, type MachinePlan, type ZoneLayout } from './layout.ts';
import { apiServerSignInSetting, routerSignIn } from '../spec/sign-in.ts';
import { COMPONENT_VERSIONS } from '../spec/versions.ts';
import { externalHostsSetting } from '../../machines/host-relay.ts';
import { componentSettingsFor } from '../../machines/component-settings.ts';
import type { IngressSettings } from '../../machines/ingress.ts';
import { type ZoneSpec, zoneDomain } from '../spec/spec.ts';
import { hasPublicDomain } from '../dns/public-domain.ts';

/**
 * The URL at which a machine reaches the Kubernetes API: a director's own API server, or a local proxy to all
 * directors.
 */
export const LOCAL_API_SERVER_URL = 'https://127.0.0.1:6443';

/** The configuration in a machine's user data. It contains no secrets and no outputs of other steps. */
export function machineConfig(layout: ZoneLayout, machine: MachinePlan): MachineConfigInput {
  const { spec, facts, zone, domain, addresses } = layout;
  const { role, slot, podCidr, host } = machine;
  const directors = machinesWithRole(layout, 'director');
  const slots = [
    ...directorAddresses(addresses, maxDirectors(spec)),
    ...(facts.genesis ? [facts.genesis.address] : []),
  ];
  const disks = DISK_DIRECTORIES.filter((disk) => machine[disk === 'data' ? 'dataVolume' : 'ephemeral']);
  const componentSettings = componentSettingsFor(role, spec.kubernetes);
  return {
    ...((componentSettings ?? machine.taints ?? (role === 'director' && spec.awsRoles)) && { format: 2 }),
    ...(spec.network.vpc && { format: 3 }),
    zone,
    environment: spec.environment.domain,
    domain,
    role,
    slot,
    region: spec.region,
    bucket: facts.bucket,
    storePrefix: facts.storePrefix,
    ...(disks.length === 0 ? {} : { disks }),
    ...(host && { host: { id: host.id, address: host.address, vpcCidrs: [addresses.vpcCidr] } }),
    cluster: {
      podCidr: addresses.podCidr,
      serviceCidr: addresses.serviceCidr,
      ...(podCidr === undefined ? {} : { nodePodCidr: podCidr }),
      ...(spec.network.vpc && { zoneCidr: addresses.vpcCidr }),
      directors: slots,
      borders: machinesWithRole(layout, 'border').map(({ privateIp }) => privateIp),
      apiEndpoint: LOCAL_API_SERVER_URL,
      etcd: {
        initialCluster: directors
          .map((director) => `${etcdMemberName(director.slot)}=https://${director.privateIp}:2380`)
          .join(','),
        token: domain,
        ...(machine.etcdVolume && { ownVolume: true }),
        ...(machine.etcdQuotaGib === undefined ? {} : { quotaGib: machine.etcdQuotaGib }),
        endpoints: slots.map(etcdEndpoint),
      },
      discovery: {
        initialCluster: directors
          .map((director) => `${etcdMemberName(director.slot)}=https://${director.privateIp}:2390`)
          .join(','),
        token: `${domain}-discovery`,
        endpoints: slots.map((address) => `https://${address}:2389`),
      },
      ...componentSettings,
      ...(machine.taints && { taints: machine.taints }),
      ...(role === 'director' && spec.kubernetes.encryptSecrets && { encryptSecrets: true }),
      ...(role !== 'border' && spec.kubernetes.hardened && { hardened: true }),
      ...(role === 'director' && apiServerSignInSetting(spec.signIn)),
      ...(role === 'director' && spec.ingress && { ingressController: true }),
      dnsIp: addresses.dnsServiceIp,
      versions: { kubernetes: spec.kubernetes.version, ...COMPONENT_VERSIONS },
    },
    ...agentSettingsFor(
      role,
      {
        zone,
        temporal: facts.temporal,
        forwarding: spec.dns.forwarding,
        https: spec.https && facts.drill ? { ...spec.https, orders: false } : spec.https,
        signIn: routerSignIn(spec.signIn),
        // A host outside EC2 has no credentials for the zone store.
        auditLog: spec.kubernetes.hardened && host === undefined,
        monitoring: spec.monitoring,
        alerts: spec.alerts,
        awsRoles: spec.awsRoles,
        router: spec.router,
        ingress: ingressSettingsOf(spec),
        networkPolicy: spec.kubernetes.networkPolicy
          ? { machineCidrs: [addresses.vpcCidr, ...(spec.hosts ? [spec.hosts.cidr] : [])] }
          : undefined,
        ...externalHostsSetting(spec),
      },
      AGENTS,
    ),
  };
}

/** Returns `undefined` if the zone serves no Ingresses. */
export function ingressSettingsOf(spec: ZoneSpec): IngressSettings | undefined {
  if (spec.ingress === undefined) return undefined;
  const { classes = [], sharedHosts = [] } = spec.ingress;
  const domain = zoneDomain(spec);
  return {
    classes,
    sharedHosts,
    domains: [...new Set([domain, spec.https?.domain ?? domain])],
    ...(hasPublicDomain(spec) && { hostname: `border.${domain}` }),
    ...(spec.https && { ordersCertificates: true }),
  };
}

export const etcdEndpoints = (layout: ZoneLayout): string[] =>
  machinesWithRole(layout, 'director').map(({ privateIp }) => etcdEndpoint(privateIp));

const etcdEndpoint = (address: string): string => `https://${address}:2379`;

/** What the configuration of a machine is rendered from, besides the facts that never change. */
export interface MachineSettings {
  readonly spec: ZoneLayout['spec'];
  readonly temporal: ZoneLayout['facts']['temporal'];
}
