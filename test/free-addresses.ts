import { findFreeLocalPort } from '../connections/free-port.ts';

/** Returns a different free loopback `address:port` for each name. */
export async function freeAddresses<Name extends string>(
  names: readonly Name[],
): Promise<Record<Name, string>> {
  const entries = names.map(async (name) => [name, `127.0.0.1:${await findFreeLocalPort()}`]);
  return Object.fromEntries(await Promise.all(entries));
}
