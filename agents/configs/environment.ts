import { etcdMemberName, type MachineConfig } from '../../domain/machine-config.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import type { MachineFile } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import { isExternalHostId } from '../../domain/hosts.ts';
import { API_SERVER_FLAGS_VARIABLE } from '../../domain/machines/api-server.ts';
import { apiServerFlags } from './api-server.ts';
import { etcdQuotaVariables, type UnitFileReader } from './etcd-quota.ts';
import { tokenIssuerVariables } from './aws-roles.ts';

/** Environment variables for the image's systemd units, from instance metadata. */
export const nodeEnvFile = (config: MachineConfig, facts: MachineMetadata): MachineFile =>
  environmentFile('/etc/zonewright/node.env', {
    ZW_INSTANCE_ID: facts.instanceId,
    ZW_INSTANCE_TYPE: facts.instanceType,
    ZW_NODE_NAME: nodeName({ instanceId: facts.instanceId, role: config.role }),
    ZW_PRIVATE_IP: facts.privateIp,
    ...(config.role === 'border' && facts.publicIp && { ZW_PUBLIC_IP: facts.publicIp }),
    ZW_AVAILABILITY_ZONE: facts.availabilityZone,
    ZW_REGION: facts.region,
    ZW_PROVIDER_ID: providerId(facts),
  });

/** Environment variables for the image's systemd units, from the machine config. */
export const clusterEnvFile = (config: MachineConfig, units: UnitFileReader): MachineFile => {
  const { zone, environment, role, slot, cluster } = config;
  const flags = role === 'director' ? apiServerFlags(cluster) : [];
  return environmentFile('/etc/zonewright/cluster.env', {
    ZW_ZONE: zone,
    ZW_ENVIRONMENT: environment,
    ZW_ROLE: role,
    ZW_SLOT: String(slot),
    ZW_POD_CIDR: cluster.podCidr,
    ZW_SERVICE_CIDR: cluster.serviceCidr,
    ZW_API_ENDPOINT: cluster.apiEndpoint,
    ZW_ETCD_NAME: etcdMemberName(slot),
    ZW_ETCD_INITIAL_CLUSTER: cluster.etcd.initialCluster,
    ZW_ETCD_INITIAL_STATE: cluster.etcd.initialState,
    ZW_ETCD_TOKEN: cluster.etcd.token,
    ZW_DISCOVERY_INITIAL_CLUSTER: cluster.discovery.initialCluster,
    ZW_DISCOVERY_INITIAL_STATE: cluster.discovery.initialState,
    ZW_DISCOVERY_TOKEN: cluster.discovery.token,
    ...tokenIssuerVariables(config),
    ...etcdQuotaVariables(config, units),
    ...(flags.length > 0 && { [API_SERVER_FLAGS_VARIABLE]: flags }),
  });
};

/** Returns the Node's `providerID`, which ties it to this instance and not to an earlier one with the same name. */
export const providerId = ({ availabilityZone, instanceId }: MachineMetadata): string =>
  `${isExternalHostId(instanceId) ? 'zonewright' : 'aws'}:///${availabilityZone}/${instanceId}`;

/** A list becomes words, which a unit expands into separate arguments with `$NAME`. */
function environmentFile(
  path: string,
  variables: Readonly<Record<string, string | readonly string[]>>,
): MachineFile {
  const lines = Object.entries(variables).map(([name, value]) => {
    // systemd would interpret quotes, backslashes and newlines.
    const words = [value].flat();
    if (!words.every((word) => /^[\w.,:/=@+#^$-]*$/.test(word)))
      throw new Error(
        `Cannot write "${name}" to "${path}": value ${JSON.stringify(value)} has unsupported characters`,
      );
    return `${name}=${words.join(' ')}\n`;
  });
  return { path, text: lines.join('') };
}
