/** A zone as a picture: availability zones, subnets, machines with what runs on them, and the ways in and out. */
import {
  LETTERS,
  slotAddress,
  type SubnetName,
  type SubnetPlan,
  type ZoneAddresses,
} from '../../domain/zone/layout/addresses.ts';
import { addressesOf } from '../../domain/zone/layout/layout.ts';
import { machineNamed } from '../../domain/zone/layout/machine-names.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { gatewayFor, type Letter } from '../../domain/zone/steps/network-steps.ts';
import type { ZoneOverview } from '../overview/zone.ts';
import type { MachineView } from '../zones/machines.ts';
import { drawCard, stack, TONES, type Card, type Chip, type Placed } from './cards.ts';
import { arrow, fitting, INK, QUIET, sheet, text } from './svg.ts';

const MARGIN = 20;
const COLUMN = 410;
const GAP = 16;
const WIDTH = 2 * MARGIN + LETTERS.length * (COLUMN + GAP) - GAP;
/** Where the world ends, where availability zones begin, and their public subnets. */
const [WORLD, TOP, PUBLIC] = [98, 128, 158];
/** Above private subnets, for the ways out. */
const BETWEEN = 36;
/** Above the cards of a subnet, and beside them for the way out of a gateway. */
const [LABEL, BESIDE] = [28, 28];

interface Subnet extends Pick<SubnetPlan, 'name' | 'cidr'> {
  readonly x: number;
  readonly y: number;
  readonly height: number;
  readonly cards: readonly Placed[];
}

interface Drawn extends Pick<ZoneManifest, 'domain' | 'spec'> {
  /** By subnet; a NAT gateway is the last of its own. */
  readonly cards: ReadonlyMap<string, readonly Card[]>;
  readonly nats: readonly Letter[];
  readonly is: Chip;
  /** Where the world finds it. */
  readonly reached: string;
}

export function drawZone(
  { domain, spec, state }: Pick<ZoneManifest, 'domain' | 'spec' | 'state'>,
  overview: ZoneOverview,
): string {
  const { health, addresses } = overview;
  const tone = health === 'healthy' ? 'good' : health === 'unhealthy' ? 'bad' : 'quiet';
  const words =
    health === undefined ? state : health === 'unknown' ? `${state}, health unknown` : `${state}, ${health}`;
  return drawLayout({
    domain,
    spec,
    cards: cardsIn(addressesOf(spec), overview),
    is: { words, tone },
    nats: LETTERS.filter((letter) => addresses.leavesBy[letter] !== undefined),
    reached: `${addresses.name}: ${addresses.publicIps.join(', ')}`,
  });
}

export function drawLayout(drawn: Drawn): string {
  const { domain, spec, cards } = drawn;
  const addresses = addressesOf(spec);
  const tier = (name: string): SubnetPlan[] => addresses.subnets.filter((one) => one.name.startsWith(name));
  const open = placeRow(tier('public'), cards, PUBLIC);
  const closed = placeRow(tier('private'), cards, bottomOf(open) + BETWEEN);
  const bottom = bottomOf(closed) + 10;
  return sheet({ width: WIDTH, height: bottom + MARGIN }, `Zone ${domain}`, [
    ...drawHead(drawn),
    ...spec.availabilityZones.map((name, at) => drawColumn(name, columnAt(at), bottom)),
    ...[...open, ...closed].map(drawSubnet),
    ...drawWays(waysOf(drawn, open, closed), WORLD),
  ]);
}

const columnAt = (at: number): number => MARGIN + at * (COLUMN + GAP);
const bottomOf = (row: readonly Subnet[]): number => Math.max(...row.map(({ y, height }) => y + height));

/** Subnets beside each other, as high as the fullest. */
function placeRow(
  subnets: readonly SubnetPlan[],
  cards: ReadonlyMap<string, readonly Card[]>,
  y: number,
): Subnet[] {
  const placed = subnets.map(({ name, cidr }, at) => {
    const x = columnAt(at) + 10;
    const inside = stack(cards.get(name) ?? [], x + 10, y + LABEL, COLUMN - 30 - BESIDE);
    return { name, cidr, x, y, cards: inside };
  });
  const ends = placed.flatMap((one) => one.cards.map((card) => card.y + card.height));
  const height = Math.max(y + LABEL, ...ends) + 10 - y;
  return placed.map((one) => ({ ...one, height }));
}

function drawHead({ domain, is: { words: is, tone = 'quiet' }, reached }: Drawn): string[] {
  return [
    text(MARGIN, 36, 18, INK, domain, ' font-weight="bold"'),
    text(WIDTH - MARGIN, 36, 14, TONES[tone], is, ' text-anchor="end"'),
    `<rect x="${MARGIN}" y="52" width="${WIDTH - 2 * MARGIN}" height="${WORLD - 52}" rx="10" fill="#fef3c7"/>`,
    text(MARGIN + 20, 80, 13, INK, fitting(`The world finds it at ${reached}`, 13, WIDTH - 4 * MARGIN)),
  ];
}

const drawColumn = (availabilityZone: string, x: number, bottom: number): string =>
  `<rect x="${x}" y="${TOP}" width="${COLUMN}" height="${bottom - TOP}" rx="10" fill="#f1f5f9"/>` +
  text(x + 20, TOP + 20, 13, INK, availabilityZone, ' font-weight="bold"');

const drawSubnet = ({ name, cidr, x, y, height, cards }: Subnet): string =>
  [
    `<rect x="${x}" y="${y}" width="${COLUMN - 20}" height="${height}" rx="8" fill="${name.startsWith('public') ? '#dbeafe' : '#dcfce7'}"/>`,
    text(x + 10, y + 18, 11, QUIET, `${name}  ${cidr}`),
    ...cards.map(drawCard),
  ].join('\n');

function waysOf({ spec, nats }: Drawn, open: readonly Subnet[], closed: readonly Subnet[]): Ways {
  const cards = open.flatMap((subnet) => subnet.cards);
  const gateways = LETTERS.flatMap((letter, at) => {
    const last = nats.includes(letter) ? open[at]?.cards.at(-1) : undefined;
    return last === undefined ? [] : [[letter, last] as const];
  });
  return {
    borders: cards.filter(({ card }) => card.title.startsWith('border-')),
    ports: `TCP ${spec.border.publicPorts.join(', ')}`,
    gateways: Object.fromEntries(gateways) as Partial<Record<Letter, Placed>>,
    leaving: closed.map(({ x, y }, at) => ({ x: x + 70, y, by: gatewayFor(LETTERS[at] ?? 'a', nats) })),
  };
}

// What stands in each subnet of a zone: its machines with what runs on them, and gateways to the world.

function cardsIn(addresses: ZoneAddresses, overview: ZoneOverview): Map<SubnetName, Card[]> {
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

// The ways between the world and the machines of a zone: in by its borders, out by its NAT gateways.

export interface Ways {
  readonly borders: readonly Placed[];
  /** What they let in: `TCP 80, 443`. */
  readonly ports: string;
  readonly gateways: Readonly<Partial<Record<Letter, Placed>>>;
  /** Private subnets, and the gateway of each. */
  readonly leaving: readonly { readonly x: number; readonly y: number; readonly by: Letter }[];
}

/** Between arrow and label. */
const APART = 8;

/** @param world where it ends */
const drawWays = ({ borders, ports, gateways, leaving }: Ways, world: number): string[] => [
  ...borders.map(({ x, y, width }) => {
    const at = x + width - 60;
    return arrow(`M${at} ${world}V${y - 2}`, ' fill="none"') + label(at, world, ports);
  }),
  ...Object.values(gateways).map(({ x, y, width, height }) => {
    const at = x + width + 16;
    return (
      arrow(`M${x + width} ${y + height / 2}H${at}V${world + 2}`, ' fill="none"') + label(at, world, 'out')
    );
  }),
  ...leaving.flatMap(({ x, y, by }) => {
    const gateway = gateways[by];
    if (gateway === undefined) return [];
    const [to, bottom] = [gateway.x + 60, gateway.y + gateway.height + 2];
    return arrow(`M${x} ${y}V${y - 20}H${to}V${bottom}`, ' fill="none"');
  }),
];

const label = (x: number, world: number, words: string): string =>
  text(x - APART, world + 20, 11, QUIET, fitting(words, 11, 250), ' text-anchor="end"');
