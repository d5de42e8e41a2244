/** Draws a plan: the resulting zone, and what happens to each machine. */
import { natGatewayAzLetters } from '../../domain/zone/steps/network-steps.ts';
import { zoneDomain, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { MachineChange } from '../../planning/request.ts';
import type { Card, CardBadge } from './cards.ts';
import { drawZoneLayout } from './zone.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';

const CHANGE_CHIPS = {
  created: { words: '+ created', tone: 'good' },
  replaced: { words: '± replaced', tone: 'doubtful' },
  labelled: { words: '~ labelled', tone: 'doubtful' },
  deleted: { words: '− deleted', tone: 'bad' },
  stays: { words: 'unchanged', tone: 'quiet' },
} as const satisfies Record<MachineChange[1], CardBadge>;

export function drawPlan(spec: ZoneSpec, changes: readonly MachineChange[]): string {
  const domain = zoneDomain(spec);
  const nats = natGatewayAzLetters({ spec });
  const cards = new Map<string, Card[]>();
  const add = (subnet: string, card: Card) => cards.getOrInsert(subnet, []).push(card);
  for (const [{ name, subnet, privateIp, instanceType }, change] of changes)
    add(subnet, { title: name, about: `${privateIp}  ${instanceType}`, is: CHANGE_CHIPS[change], chips: [] });
  for (const letter of nats)
    add(`public-${letter}`, { title: `NAT gateway ${letter}`, about: '', chips: [] });
  const by = spec.border.loadBalancer ? ', through a load balancer' : '';
  return drawZoneLayout({
    domain,
    spec,
    cards,
    nats,
    is: { words: 'as planned' },
    reached: `${hasPublicDomain(spec) ? `border.${domain}` : 'no public domain'}${by}`,
  });
}
