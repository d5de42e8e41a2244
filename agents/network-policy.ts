/** Runs as `zonewright-network-policy.service` on a worker node, and enforces NetworkPolicies for the node's pods. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { readAgentSettings } from '../domain/machine-config.ts';
import { NETWORK_POLICY_KUBECONFIG, NETWORK_POLICY_SETTINGS } from '../domain/machines/network-policy.ts';
import { KubernetesApi } from './host/kubernetes.ts';
import { readMachineConfig, requiredEnv, runUntilStopped } from './host/settings.ts';
import { enforceNetworkPolicies } from './network-policy/enforcer.ts';
import { POD_ADDRESS_PATHS } from './network-policy/pod-addresses.ts';

const config = readMachineConfig();
const { machineCidrs } = readAgentSettings(config, NETWORK_POLICY_SETTINGS);
const podCidr = config.cluster.nodePodCidr;
if (podCidr === undefined)
  throw new Error('Cannot enforce network policies: cluster.nodePodCidr is required on a worker node');

await runUntilStopped((signal) =>
  enforceNetworkPolicies({
    signal,
    api: new KubernetesApi(NETWORK_POLICY_KUBECONFIG),
    node: { podCidr, machineCidrs },
    file: `${requiredEnv('RUNTIME_DIRECTORY')}/ruleset.nft`,
    podAddresses: POD_ADDRESS_PATHS,
    onReady: () => promisify(execFile)('systemd-notify', ['--ready']),
  }),
);
