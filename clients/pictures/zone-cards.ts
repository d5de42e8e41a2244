/** What stands in each subnet of a zone: its machines with what runs on them, and gateways to the world. */
import { LETTERS, slotAddress, type SubnetName, type ZoneAddresses } from '../../domain/zone/addresses.ts';
import { machineNamed } from '../../domain/zone/machine-names.ts';
import type { ZoneOverview } from '../overview/zone.ts';
import type { MachineView } from '../zones/machines.ts';
import type { Card, Chip } from './cards.ts';

export function cardsIn(addresses: ZoneAddresses, overview: ZoneOverview): Map<SubnetName, Card[]> {
  const cards = new Map<SubnetName, Card[]>();
  const add = (subnet: SubnetName, card: Card) => cards.set(subnet, [...(cards.get(subnet) ?? []), card]);
  for (const machine of overview.machines) {
    const named = machineNamed(machine.machine);
    if (named === undefined) continue;
    const { subnet, privateIp } = slotAddress(addresses, named.role, named.slot);
    const about = [machine.address ?? privateIp, machine.instanceId, machine.instanceType]
      .filter(Boolean)
      .join('  ');
    const chips = named.role === 'border' ? routesIn(overview) : carried(machine);
    add(subnet, { title: machine.machine, about, is: stateOf(machine), chips });
  }
  // Below the machines: the ways of the private subnets end there.
  for (const letter of LETTERS) {
    const address = overview.addresses.leavesBy[letter];
    if (address !== undefined)
      add(`public-${letter}`, { title: `NAT gateway ${letter}`, about: address, chips: [] });
  }
  return cards;
}

function stateOf({ state, kubernetes }: MachineView): Chip {
  if (state !== 'running') return { words: state, tone: state === 'unknown' ? 'quiet' : 'bad' };
  if (kubernetes === null) return { words: state, tone: 'quiet' };
  if (kubernetes.unready !== undefined) return { words: 'not ready', tone: 'bad' };
  return kubernetes.cordoned ? { words: 'cordoned', tone: 'doubtful' } : { words: 'ready', tone: 'good' };
}

const carried = ({ kubernetes }: MachineView): Chip[] =>
  (kubernetes?.instances ?? []).map(({ instance, ready }) =>
    ready ? { words: instance } : { words: `${instance} is not ready`, tone: 'bad' },
  );

/** `/web/ → web`, `shop.example.com → web`, `TCP 7000 → db` */
const routesIn = ({ services, addresses }: ZoneOverview): Chip[] =>
  services.flatMap(({ service, urls }) =>
    urls.map((url) => {
      const { protocol, hostname, port, pathname } = new URL(url);
      const there = hostname === addresses.name ? pathname : hostname;
      return { words: `${protocol === 'tcp:' ? `TCP ${port}` : there} → ${service}` };
    }),
  );
