import { setTimeout as sleep } from 'node:timers/promises';
import { haproxyConfigDigest } from '../../domain/discovery/haproxy.ts';
import { parseHaproxyServers } from '../../domain/discovery/haproxy-servers.ts';
import type { HaproxyProcess, HaproxyState, RouterProcess } from './haproxy-process.ts';

/** After this delay, a request that was just assigned to a server shows up in that server's connection count. */
const SETTLE_MS = 20;

/** True if a process routes to exactly the servers in this config. */
export function haproxyServersMatchConfig(process: RouterProcess | undefined, config: string): boolean {
  if (process === undefined || process.description !== haproxyConfigDigest(config)) return false;
  const wanted = parseHaproxyServers(config);
  const existing = [...process.servers].filter(([, { isOut }]) => !isOut);
  return (
    existing.length === wanted.size &&
    existing.every(
      ([name, { address, weight }]) =>
        wanted.get(name)?.address === address && wanted.get(name)?.weight === weight,
    )
  );
}

/**
 * Adds servers, and then removes others or puts them on standby, without a reload. Removed servers finish their requests
 * and stay in maintenance instead of being deleted: HAProxy 2.6.12 crashes if a request still refers to a deleted server
 * (HAProxy issue 2298).
 *
 * @returns the new state, or undefined if the change needs a reload
 */
export async function updateHaproxyServers(
  haproxy: HaproxyProcess,
  before: HaproxyState,
  config: string,
): Promise<HaproxyState | undefined> {
  const process = before.current;
  if (process === undefined || process.description !== haproxyConfigDigest(config)) return undefined;
  if (haproxyServersMatchConfig(process, config)) return before;
  const wanted = parseHaproxyServers(config);
  const hasAddressChanged = [...wanted].some(([name, { address }]) => {
    const existing = process.servers.get(name);
    return existing !== undefined && existing.address !== address;
  });
  // After an address change, connections to the old and the new address could not be told apart.
  if (hasAddressChanged) return undefined;
  const addCommands = [...wanted].flatMap(([name, { address, weight, options }]) => {
    const existing = process.servers.get(name);
    const enable = `set server ${name} state ready`;
    if (existing === undefined)
      return [`add server ${name} ${address} weight ${weight} ${options}`, `enable health ${name}`, enable];
    return [
      ...(existing.weight === weight || (weight === 0 && !existing.isOut)
        ? []
        : [`set weight ${name} ${weight}`]),
      ...(existing.isOut ? [enable] : []),
    ];
  });
  await haproxy.command(process, addCommands);
  const removeCommands = [...process.servers].flatMap(([name, { isOut, weight }]) => {
    if (isOut) return [];
    if (!wanted.has(name)) return `set server ${name} state maint`;
    return weight > 0 && wanted.get(name)?.weight === 0 ? `set weight ${name} 0` : [];
  });
  if (removeCommands.length > 0) {
    // HAProxy continues after a failed command, so verify the additions before removing anything.
    if (addCommands.length > 0 && !hasAll((await haproxy.loaded()).current, wanted)) return undefined;
    await haproxy.command(process, removeCommands);
    await sleep(SETTLE_MS);
  }
  const after = await haproxy.loaded();
  return haproxyServersMatchConfig(after.current, config) ? after : undefined;
}

const hasAll = (process: RouterProcess | undefined, wanted: ReadonlyMap<string, unknown>): boolean =>
  [...wanted.keys()].every((name) => process?.servers.get(name)?.isOut === false);
