import { readFileSync } from 'node:fs';
import { MACHINE_CONFIG_PATH, parseMachineConfig, type MachineConfig } from '../../domain/machine-config.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { DiscoveryAccess } from '../discovery/client.ts';

/** Reads the config of the machine that this agent runs on. */
export const readMachineConfig = (): MachineConfig =>
  parseMachineConfig(readFileSync(MACHINE_CONFIG_PATH, 'utf8'));

/** Reads an environment variable that the join sets for systemd units. @throws {Error} if it is not set */
export function requiredEnv(name: string): string {
  const value = process.env[name];
  if (value === undefined || value === '')
    throw new Error(`Cannot start the agent: environment variable ${name} is not set`);
  return value;
}

/** Connection settings for the discovery etcd with one of the machine's certificates, e.g. `discovery-node`. */
export const discoveryEtcdConnectionSettings = (
  { cluster, domain }: MachineConfig,
  pair: string,
): DiscoveryAccess => ({
  endpoints: cluster.discovery.endpoints,
  caFile: authorityProfile('discovery', domain).path,
  certFile: `/etc/zonewright/pki/${pair}.crt`,
  keyFile: `/etc/zonewright/pki/${pair}.key`,
});

/** Runs an agent until systemd stops its unit, then exits the process. */
export async function runUntilStopped(run: (signal: AbortSignal) => Promise<unknown>): Promise<never> {
  const stopping = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.once(name, () => stopping.abort());
  await run(stopping.signal);
  // A pending connection to a dead etcd member would delay the exit, and the machine's shutdown, by two minutes.
  process.exit();
}
