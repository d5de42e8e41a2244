/**
 * Keeps the host from sending packets for a sandbox's addresses to its default gateway. The guard is set before the
 * sandbox's first process starts and removed after its last has ended, so it also holds while the network is missing.
 */
import { getServers } from 'node:dns';
import { isIPv4 } from 'node:net';
import { cidrContains } from './addresses.ts';
import { runHostCommand } from './commands.ts';
import {
  PRIVATE_NETWORK_CIDR,
  SERVICE_CIDR,
  type ObservableNetwork,
  type SandboxAddresses,
} from './model.ts';
import { NFT_TABLE, declareNftChain } from './plan.ts';

/** Higher than the metric of the routes into the sandbox, which therefore win while they exist. */
const FIRST_METRIC = 1_980_000;
/** A VPC can also have public addresses, and a border is the target of a default route. The host needs those itself. */
const PRIVATE_RANGES = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'];

const tableOf = (index: number): string => `ip ${NFT_TABLE}-guard-${index}`;

/** All sandboxes share `SERVICE_CIDR`. Each has its own route for it, which differs in the metric. */
const routesOf = ({ index, computer, internet, elasticCidr, nameServerCidr }: SandboxAddresses): string[] =>
  [computer, internet, elasticCidr, nameServerCidr, SERVICE_CIDR].map(
    (block) => `unreachable ${block} metric ${FIRST_METRIC + index}`,
  );

/** Makes every address of the sandbox unreachable from the host, unless a route leads into the sandbox. Idempotent. */
export async function guardHost(addresses: SandboxAddresses): Promise<void> {
  const routes = routesOf(addresses).map((route) => `route replace ${route}\n`);
  await runHostCommand('ip', ['-batch', '-'], { input: routes.join('') });
  // A route would also cut off a user who is logged in from a real network with the same private addresses.
  const chain = declareNftChain('leaving', 'filter hook output priority filter', [
    'oifname != "lo" ip daddr @private ct state new reject',
  ]);
  await runHostCommand('nft', ['-f', '-'], {
    input: `table ${tableOf(addresses.index)} {\n  set private { type ipv4_addr; flags interval; auto-merge; }\n${chain}}\n`,
  });
  await guardPrivateRanges(addresses.index, [PRIVATE_NETWORK_CIDR]);
}

/** Guards the address ranges of every VPC that the network gets, and the pod ranges that are routed to machines. */
export async function guardVpcRanges(index: number, network: ObservableNetwork): Promise<void> {
  const guarded = new Set<string>();
  await network.onApplied(async ({ vpcs, routeTables }) => {
    const pods = routeTables
      .flatMap(({ routes }) => routes)
      .filter(({ target }) => target.kind === 'interface')
      .map(({ destination }) => destination);
    const added = [...new Set([...vpcs.flatMap(({ cidrs }) => cidrs), ...pods])].filter(
      (cidr) => !guarded.has(cidr) && PRIVATE_RANGES.some((range) => cidrContains(range, cidr)),
    );
    await guardPrivateRanges(index, added);
    for (const cidr of added) guarded.add(cidr);
  });
}

/**
 * Refuses the host's new connections to private ranges of the sandbox, such as a VPC's, until `unguardHost`. A range in
 * which the host has a route or a DNS server is left alone, because it is part of the host's real network.
 */
async function guardPrivateRanges(index: number, cidrs: readonly string[]): Promise<void> {
  if (cidrs.length === 0) return;
  const used = await rangesOfHost();
  const free = cidrs.filter(
    (cidr) => !used.some((own) => cidrContains(own, cidr) || cidrContains(cidr, own)),
  );
  if (free.length === 0) return;
  await runHostCommand('nft', [`add element ${tableOf(index)} private { ${free.join(', ')} }`]);
}

async function rangesOfHost(): Promise<string[]> {
  const listed = await runHostCommand('ip', ['-4', '-json', 'route', 'show', 'table', 'all']);
  const routes = JSON.parse(listed) as readonly { readonly dst: string; readonly gateway?: string }[];
  return [...routes.flatMap(({ dst, gateway }) => [dst, gateway ?? '']), ...getServers()]
    .map((block) => (isIPv4(block) ? `${block}/32` : block))
    .filter((block) => /^[\d.]+\/\d+$/.test(block) && !block.endsWith('/1')); // VPNs split the default route in two.
}

/** Removes the guard of a sandbox. Idempotent. */
export async function unguardHost(addresses: SandboxAddresses): Promise<void> {
  const commands = [
    ...routesOf(addresses).map((route) => `ip route del ${route}`),
    `nft delete table ${tableOf(addresses.index)}`,
  ];
  await runHostCommand('sh', ['-s'], { input: `${commands.join('\n')}\n`, lenient: true });
}
