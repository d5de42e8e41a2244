/**
 * Runs as `zonewright-presence.service` on a worker node. Registers the node's serving pods in the discovery etcd, and
 * runs the services that are systemd units. If every node has a router, the router agent shares this process, which
 * saves memory.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { agentLivenessKey } from '../domain/discovery/keys.ts';
import { hasAgentSettings } from '../domain/machine-config.ts';
import { NODE_ROUTER_SETTINGS } from '../domain/machines/haproxy.ts';
import { connectToDiscoveryEtcd } from './discovery/client.ts';
import { MachineFiles } from './host/files.ts';
import {
  discoveryEtcdConnectionSettings,
  readMachineConfig,
  runUntilStopped,
  requiredEnv,
} from './host/settings.ts';
import { KubernetesApi } from './host/kubernetes.ts';
import { feedWatchdog } from './host/supervision.ts';
import { runRegistrationAgent } from './presence/presence.ts';
import { runNodeRouter } from './router/node-router.ts';

const config = readMachineConfig();
const node = requiredEnv('ZW_NODE_NAME');

feedWatchdog();
await runUntilStopped((signal) =>
  Promise.all([
    presence(signal),
    ...(hasAgentSettings(config, NODE_ROUTER_SETTINGS)
      ? [runNodeRouter({ signal, config, node, privateIp: requiredEnv('ZW_PRIVATE_IP') })]
      : []),
  ]),
);

function presence(signal: AbortSignal): Promise<void> {
  return runRegistrationAgent({
    node,
    signal,
    bootId: readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(),
    api: new KubernetesApi('/etc/kubernetes/kubelet.kubeconfig'),
    files: new MachineFiles('/'),
    open: () =>
      connectToDiscoveryEtcd(
        discoveryEtcdConnectionSettings(config, 'discovery-node'),
        agentLivenessKey(node),
      ),
    isMachineStopping: () =>
      new Promise((resolve) => {
        execFile('systemctl', ['is-system-running'], (_error, state) => resolve(state.trim() === 'stopping'));
      }),
  });
}
