/** Removes a sandbox's network by its naming scheme, which also works after a killed run. */
import { readdir } from 'node:fs/promises';
import { runHostCommand } from './commands.ts';
import { NETNS_FOLDER, hostLinkName, sandboxPrefix } from './names.ts';
import { LINK_GROUP, NFT_TABLE } from './plan.ts';

/** Removes every namespace, link, route and rule of the sandbox with this index. Idempotent. */
export async function destroyNetwork(index: number): Promise<void> {
  const names = await listNetworkNamespaces(index);
  const commands = [
    `ip link del ${hostLinkName(index)}`,
    `nft delete table ip ${NFT_TABLE}-${index}`,
    // A namespace survives while a process or socket holds it, so delete its links to isolate it.
    ...names.map((name) => `ip -n ${name} link del group ${LINK_GROUP}; ip netns del ${name}`),
  ];
  await runHostCommand('sh', ['-s'], { input: `${commands.join('\n')}\n`, lenient: true });
}

/** Lists the sandbox's network namespaces on this host. */
export async function listNetworkNamespaces(index: number): Promise<readonly string[]> {
  try {
    return (await readdir(NETNS_FOLDER)).filter((name) => name.startsWith(sandboxPrefix(index)));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
