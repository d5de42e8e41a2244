/**
 * Runs a command in a network namespace whose default route ends at a device without a peer on any network, and records
 * what is sent there. As a program, it fails if the command sends anything: `node test/no-way-out.ts npm test -- dns`.
 */
import { execFileSync, spawnSync } from 'node:child_process';

/** Both ends of the veth pair stay in the namespace, because not every kernel has dummy devices. */
const SET_UP = `
ip link set lo up
ip link add uplink type veth peer name nowhere
ip address add 192.0.0.2/30 dev uplink
ip link set uplink up
ip link set nowhere up
ip neighbour add 192.0.0.1 lladdr 02:00:00:00:00:01 dev uplink
ip route add default via 192.0.0.1
nft 'table ip way-out {
  set sent { type ipv4_addr . inet_proto . inet_service; flags dynamic; size 65535; }
  chain leaving {
    type filter hook postrouting priority 0;
    oifname "uplink" add @sent { ip daddr . meta l4proto . th dport }
  }
}'`;

/** The arguments of `unshare` that run a command in such a namespace. */
export const noWayOutArguments = (command: readonly string[]): string[] => [
  '--net',
  'sh',
  '-ec',
  `${SET_UP}\nexec "$0" "$@"`,
  ...command,
];

/** Inside the namespace, returns and forgets the destinations of the packets that took the default route. */
export function takeSentPackets(): string[] {
  const set = ['set', 'ip', 'way-out', 'sent'];
  const listed = execFileSync('nft', ['list', ...set], { encoding: 'utf8' });
  execFileSync('nft', ['flush', ...set]);
  return [...listed.matchAll(/([\d.]+) \. (\w+) \. (\d+)/g)]
    .map(([, address, protocol, port]) => `${protocol} ${address}:${port}`)
    .toSorted();
}

if (import.meta.main) {
  const [first = '', program = '', ...args] = process.argv.slice(2);
  if (first === '--inside') {
    const { status } = spawnSync(program, args, { stdio: 'inherit' });
    const sent = takeSentPackets();
    console.log(`Packets for the default gateway: ${sent.join(', ') || 'none'}`);
    process.exitCode = sent.length > 0 ? 1 : (status ?? 1);
  } else {
    const command = [process.execPath, import.meta.filename, '--inside', ...process.argv.slice(2)];
    process.exitCode = spawnSync('unshare', noWayOutArguments(command), { stdio: 'inherit' }).status ?? 1;
  }
}
