/** Draws a zone: availability zones, subnets, machines with their services, and inbound and outbound traffic. */
import {
  AZ_LETTERS,
  addressOfMachineSlot,
  type SubnetName,
  type SubnetPlan,
  type ZoneAddresses,
} from '../../domain/zone/layout/addresses.ts';
import { zoneAddressesFromSpec } from '../../domain/zone/layout/layout.ts';
import { parseMachineName, roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { chooseNatGatewayAzLetter, type AzLetter } from '../../domain/zone/steps/network-steps.ts';
import type { ZoneOverview } from '../overview/zone.ts';
import type { MachineView } from '../../planning/zones/machines.ts';
import {
  drawCard,
  stackCards,
  STATUS_COLORS,
  type Card,
  type CardBadge,
  type PositionedCard,
} from './cards.ts';
import { svgArrow, truncateToWidth, TEXT_COLOR, MUTED_COLOR, svgDocument, svgText } from './svg.ts';

const MARGIN = 20;
const COLUMN = 410;
const GAP = 16;
const WIDTH = 2 * MARGIN + AZ_LETTERS.length * (COLUMN + GAP) - GAP;
/** Y coordinates: bottom of the internet banner, top of the availability zones, top of the public subnets. */
const INTERNET_BOTTOM = 98;
const TOP = 128;
const PUBLIC = 158;
/** Gap above the private subnets, for the outbound arrows. */
const BETWEEN = 36;
/** Space above a subnet's cards for its label, and beside them for a NAT gateway's arrow. */
const LABEL = 28;
const BESIDE = 28;

interface Subnet extends Pick<SubnetPlan, 'name' | 'cidr'> {
  readonly x: number;
  readonly y: number;
  readonly height: number;
  readonly cards: readonly PositionedCard[];
}

interface ZoneDrawing extends Pick<ZoneManifest, 'domain' | 'spec'> {
  /** The cards to draw, keyed by subnet name. A NAT gateway is the last card of its subnet. */
  readonly cards: ReadonlyMap<string, readonly Card[]>;
  readonly nats: readonly AzLetter[];
  readonly is: CardBadge;
  /** The zone's public address. */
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
  return drawZoneLayout({
    domain,
    spec,
    cards: cardsIn(zoneAddressesFromSpec(spec), overview),
    is: { words, tone },
    nats: AZ_LETTERS.filter((letter) => addresses.leavesBy[letter] !== undefined),
    reached: `${addresses.publicIps.includes(addresses.name) ? '' : `${addresses.name}: `}${addresses.publicIps.join(', ')}`,
  });
}

export function drawZoneLayout(drawing: ZoneDrawing): string {
  const { domain, spec, cards } = drawing;
  const addresses = zoneAddressesFromSpec(spec);
  const tier = (name: string): SubnetPlan[] => addresses.subnets.filter((one) => one.name.startsWith(name));
  const publicRow = placeRow(tier('public'), cards, PUBLIC);
  const privateRow = placeRow(tier('private'), cards, bottomOf(publicRow) + BETWEEN);
  const bottom = bottomOf(privateRow) + 10;
  return svgDocument({ width: WIDTH, height: bottom + MARGIN }, `Zone ${domain}`, [
    ...drawHead(drawing),
    ...spec.availabilityZones.map((name, at) => drawColumn(name, columnAt(at), bottom)),
    ...[...publicRow, ...privateRow].map(drawSubnet),
    ...drawTraffic(trafficOf(drawing, publicRow, privateRow), INTERNET_BOTTOM),
  ]);
}

const columnAt = (at: number): number => MARGIN + at * (COLUMN + GAP);
const bottomOf = (row: readonly Subnet[]): number => Math.max(...row.map(({ y, height }) => y + height));

/** Places subnets side by side, all as tall as the tallest. */
function placeRow(
  subnets: readonly SubnetPlan[],
  cards: ReadonlyMap<string, readonly Card[]>,
  y: number,
): Subnet[] {
  const placed = subnets.map(({ name, cidr }, at) => {
    const x = columnAt(at) + 10;
    const inside = stackCards(cards.get(name) ?? [], x + 10, y + LABEL, COLUMN - 30 - BESIDE);
    return { name, cidr, x, y, cards: inside };
  });
  const ends = placed.flatMap((one) => one.cards.map((card) => card.y + card.height));
  const height = Math.max(y + LABEL, ...ends) + 10 - y;
  return placed.map((one) => ({ ...one, height }));
}

function drawHead({ domain, is: { words: is, tone = 'quiet' }, reached }: ZoneDrawing): string[] {
  return [
    svgText(MARGIN, 36, 18, TEXT_COLOR, domain, ' font-weight="bold"'),
    svgText(WIDTH - MARGIN, 36, 14, STATUS_COLORS[tone], is, ' text-anchor="end"'),
    `<rect x="${MARGIN}" y="52" width="${WIDTH - 2 * MARGIN}" height="${INTERNET_BOTTOM - 52}" rx="10" fill="#fef3c7"/>`,
    svgText(
      MARGIN + 20,
      80,
      13,
      TEXT_COLOR,
      truncateToWidth(`Public address ${reached}`, 13, WIDTH - 4 * MARGIN),
    ),
  ];
}

const drawColumn = (availabilityZone: string, x: number, bottom: number): string =>
  `<rect x="${x}" y="${TOP}" width="${COLUMN}" height="${bottom - TOP}" rx="10" fill="#f1f5f9"/>` +
  svgText(x + 20, TOP + 20, 13, TEXT_COLOR, availabilityZone, ' font-weight="bold"');

const drawSubnet = ({ name, cidr, x, y, height, cards }: Subnet): string =>
  [
    `<rect x="${x}" y="${y}" width="${COLUMN - 20}" height="${height}" rx="8" fill="${name.startsWith('public') ? '#dbeafe' : '#dcfce7'}"/>`,
    svgText(x + 10, y + 18, 11, MUTED_COLOR, `${name}  ${cidr}`),
    ...cards.map(drawCard),
  ].join('\n');

function trafficOf(
  { spec, nats }: ZoneDrawing,
  publicRow: readonly Subnet[],
  privateRow: readonly Subnet[],
): TrafficPaths {
  const cards = publicRow.flatMap((subnet) => subnet.cards);
  const gateways = AZ_LETTERS.flatMap((letter, at) => {
    const last = nats.includes(letter) ? publicRow[at]?.cards.at(-1) : undefined;
    return last === undefined ? [] : [[letter, last] as const];
  });
  return {
    borders: cards.filter(({ card }) => roleOfMachine(card.title) === 'border'),
    ports: `TCP ${spec.border.publicPorts.join(', ')}`,
    gateways: Object.fromEntries(gateways) as Partial<Record<AzLetter, PositionedCard>>,
    leaving: privateRow.map(({ x, y }, at) => ({
      x: x + 70,
      y,
      by: chooseNatGatewayAzLetter(AZ_LETTERS[at] ?? 'a', nats),
    })),
  };
}

/** Builds each subnet's cards: its machines with their services, and its NAT gateway. */
function cardsIn(addresses: ZoneAddresses, overview: ZoneOverview): Map<SubnetName, Card[]> {
  const cards = new Map<SubnetName, Card[]>();
  const add = (subnet: SubnetName, card: Card) => cards.getOrInsert(subnet, []).push(card);
  for (const machine of overview.machines) {
    const named = parseMachineName(machine.machine);
    if (named === undefined) continue;
    const { subnet, privateIp } = addressOfMachineSlot(addresses, named.role, named.slot);
    const about = [machine.address ?? privateIp, machine.instanceId, machine.instanceType]
      .filter(Boolean)
      .join('  ');
    const chips = named.role === 'border' ? routesIn(overview) : instanceChips(machine);
    add(subnet, { title: machine.machine, about, is: stateOf(machine), chips });
  }
  // NAT gateways go below the machines, where the arrows from the private subnets end.
  for (const letter of AZ_LETTERS) {
    const address = overview.addresses.leavesBy[letter];
    if (address !== undefined)
      add(`public-${letter}`, { title: `NAT gateway ${letter}`, about: address, chips: [] });
  }
  return cards;
}

function stateOf({ state, kubernetes }: MachineView): CardBadge {
  if (state !== 'running') return { words: state, tone: state === 'unknown' ? 'quiet' : 'bad' };
  if (kubernetes === null) return { words: state, tone: 'quiet' };
  if (kubernetes.unready !== undefined) return { words: 'not ready', tone: 'bad' };
  return kubernetes.cordoned ? { words: 'cordoned', tone: 'doubtful' } : { words: 'ready', tone: 'good' };
}

const instanceChips = ({ kubernetes }: MachineView): CardBadge[] =>
  (kubernetes?.instances ?? []).map(({ instance, ready }) =>
    ready ? { words: instance } : { words: `${instance} is not ready`, tone: 'bad' },
  );

/** Builds a label for each border route, e.g. `/web/ → web`, `shop.example.com → web` or `TCP 7000 → db`. */
const routesIn = ({ services, addresses }: ZoneOverview): CardBadge[] =>
  services.flatMap(({ service, urls }) =>
    urls.map((url) => {
      const { protocol, hostname, port, pathname } = new URL(url);
      const there = hostname === addresses.name ? pathname : hostname;
      return { words: `${protocol === 'tcp:' ? `TCP ${port}` : there} → ${service}` };
    }),
  );

/** Traffic between the internet and a zone: inbound through its borders, outbound through its NAT gateways. */
export interface TrafficPaths {
  readonly borders: readonly PositionedCard[];
  /** Label of the inbound ports, e.g. `TCP 80, 443`. */
  readonly ports: string;
  readonly gateways: Readonly<Partial<Record<AzLetter, PositionedCard>>>;
  /** Each private subnet's position and NAT gateway. */
  readonly leaving: readonly { readonly x: number; readonly y: number; readonly by: AzLetter }[];
}

/** Gap between an arrow and its label. */
const APART = 8;

/** Draws the arrows for inbound and outbound traffic. `world` is the y coordinate of the internet banner's bottom. */
const drawTraffic = ({ borders, ports, gateways, leaving }: TrafficPaths, world: number): string[] => [
  ...borders.map(({ x, y, width }) => {
    const at = x + width - 60;
    return svgArrow(`M${at} ${world}V${y - 2}`, ' fill="none"') + label(at, world, ports);
  }),
  ...Object.values(gateways).map(({ x, y, width, height }) => {
    const at = x + width + 16;
    return (
      svgArrow(`M${x + width} ${y + height / 2}H${at}V${world + 2}`, ' fill="none"') + label(at, world, 'out')
    );
  }),
  ...leaving.flatMap(({ x, y, by }) => {
    const gateway = gateways[by];
    if (gateway === undefined) return [];
    const to = gateway.x + 60;
    const bottom = gateway.y + gateway.height + 2;
    return svgArrow(`M${x} ${y}V${y - 20}H${to}V${bottom}`, ' fill="none"');
  }),
];

const label = (x: number, world: number, words: string): string =>
  svgText(x - APART, world + 20, 11, MUTED_COLOR, truncateToWidth(words, 11, 250), ' text-anchor="end"');
