/** The router of a worker, for what runs in the zone: at the address of its own node, whatever becomes of borders. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeRouterKey } from '../../domain/discovery/keys.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { ROUTER_FILE, ROUTER_SOCKETS } from '../../domain/machines/haproxy.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { openDiscovery } from '../discovery/client.ts';
import { discoveryAccess } from '../host/settings.ts';
import { HaproxyProcess } from './haproxy-process.ts';
import { runRouter } from './router.ts';

/** In what it differs from a border's: there may be hundreds, each with its own way to all instances. */
export const ofNode = (node: string, privateIp: string) => ({
  key: nodeRouterKey(node),
  /** Rolls wait so long for a node that is gone. */
  leaseSeconds: 20,
  /** It hears of changes; this is for what was missed. */
  everyMs: 60_000,
  settings: { bind: privateIp, isOneOfMany: true },
});

export interface NodeRouter {
  readonly signal: AbortSignal;
  readonly config: MachineConfig;
  readonly node: string;
  readonly privateIp: string;
}

export async function runNodeRouter({ signal, config, node, privateIp }: NodeRouter): Promise<void> {
  // The unit of HAProxy makes the folder, and waits for what is written there.
  while (!existsSync(dirname(ROUTER_FILE)) && !signal.aborted) await sleep(100);
  if (signal.aborted) return;
  const options = ofNode(node, privateIp);
  await runRouter({
    ...options,
    signal,
    file: ROUTER_FILE,
    open: () => openDiscovery(discoveryAccess(config, 'discovery-node'), options.key),
    haproxy: new HaproxyProcess('/usr/sbin/haproxy', `${ROUTER_SOCKETS}/master.sock`),
    settings: { ...options.settings, statsSocket: `${ROUTER_SOCKETS}/stats.sock` },
    servicesAuthority: authorityProfile('services', config.domain).path,
  });
}
