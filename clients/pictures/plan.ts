/** A plan as a picture: the zone as it will be, and what becomes of each machine. */
import type { MachinePlan } from '../../domain/zone/layout/layout.ts';
import { natLetters } from '../../domain/zone/steps/network-steps.ts';
import { zoneDomain, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { Card, Chip } from './cards.ts';
import { drawLayout } from './zone.ts';

const FATES = {
  created: { words: '+ created', tone: 'good' },
  replaced: { words: '± replaced', tone: 'doubtful' },
  labelled: { words: '~ labelled', tone: 'doubtful' },
  deleted: { words: '− deleted', tone: 'bad' },
  stays: { words: 'stays', tone: 'quiet' },
} as const satisfies Record<string, Chip>;

export type Fate = readonly [
  Pick<MachinePlan, 'name' | 'subnet' | 'privateIp' | 'instanceType'>,
  keyof typeof FATES,
];

export function drawPlan(spec: ZoneSpec, fates: readonly Fate[]): string {
  const [domain, nats] = [zoneDomain(spec), natLetters({ spec })];
  const cards = new Map<string, Card[]>();
  const add = (subnet: string, card: Card) => cards.set(subnet, [...(cards.get(subnet) ?? []), card]);
  for (const [{ name, subnet, privateIp, instanceType }, fate] of fates)
    add(subnet, { title: name, about: `${privateIp}  ${instanceType}`, is: FATES[fate], chips: [] });
  for (const letter of nats)
    add(`public-${letter}`, { title: `NAT gateway ${letter}`, about: '', chips: [] });
  const by = spec.border.loadBalancer ? ', by a load balancer' : '';
  return drawLayout({
    domain,
    spec,
    cards,
    nats,
    is: { words: 'as planned' },
    reached: `border.${domain}${by}`,
  });
}
