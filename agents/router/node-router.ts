/** A worker node's router for traffic inside the zone. It listens on the node's address and works without borders. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeRouterReportKey } from '../../domain/discovery/keys.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { ROUTER_CONFIG_PATH, ROUTER_SOCKET_DIR } from '../../domain/machines/haproxy.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { connectToDiscoveryEtcd } from '../discovery/client.ts';
import { discoveryEtcdConnectionSettings } from '../host/settings.ts';
import { findFailingUnits } from '../host/supervision.ts';
import { HaproxyProcess } from './haproxy-process.ts';
import { runRouter } from './router.ts';

/** Returns the settings of a worker node's router. They differ from a border's, as a zone can have hundreds of nodes. */
export const nodeRouterSettings = (node: string, privateIp: string) => ({
  key: nodeRouterReportKey(node),
  /** TTL of the router's etcd lease, and so how long a rollout waits for the router of a dead node. */
  leaseSeconds: 20,
  /** Resync interval. It is long, because an etcd watch delivers changes and the resync only catches missed ones. */
  everyMs: 60_000,
  settings: { bind: privateIp, isOneOfMany: true },
});

export interface NodeRouterOptions {
  readonly signal: AbortSignal;
  readonly config: MachineConfig;
  readonly node: string;
  readonly privateIp: string;
}

export async function runNodeRouter({ signal, config, node, privateIp }: NodeRouterOptions): Promise<void> {
  // HAProxy's unit creates the folder, then waits for the config file.
  while (!existsSync(dirname(ROUTER_CONFIG_PATH)) && !signal.aborted) await sleep(100);
  if (signal.aborted) return;
  const options = nodeRouterSettings(node, privateIp);
  await runRouter({
    ...options,
    signal,
    file: ROUTER_CONFIG_PATH,
    open: () =>
      connectToDiscoveryEtcd(discoveryEtcdConnectionSettings(config, 'discovery-node'), options.key),
    haproxy: new HaproxyProcess('/usr/sbin/haproxy', `${ROUTER_SOCKET_DIR}/master.sock`),
    settings: { ...options.settings, statsSocket: `${ROUTER_SOCKET_DIR}/stats.sock` },
    servicesAuthority: authorityProfile('services', config.domain).path,
    findFailingUnits: () => findFailingUnits(['zonewright-node-router', 'zonewright-presence']),
  });
}
