import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { machinesOf, type MachinePlan, type ZoneLayout } from '../layout/layout.ts';
import { DELEGATION_TTL_SECONDS, delegationSetReference } from './delegation.ts';
import { borderAddress } from '../steps/network-steps.ts';
import { privateZoneSteps } from './private-names.ts';
import { aliasOf } from '../steps/load-balancer-steps.ts';

const DELEGATION_SET: StepName<'delegation-set'> = 'dns/delegation-set';
export const HOSTED_ZONE: StepName<'hosted-zone'> = 'dns/hosted-zone';
export const DELEGATION: StepName<'dns-records'> = 'dns/delegation';
export const PUBLIC_NAMES: StepName<'dns-records'> = 'dns/public-names';

/** Whether the NS records of the zone are ours to write. */
export const delegates = ({ spec, facts }: ZoneLayout): boolean =>
  spec.dns.delegation === 'automatic' && facts.environmentHostedZoneId !== undefined;

/** Steps that must be done before the zone's public names resolve, as far as it is up to us. */
export const namingSteps = (layout: ZoneLayout): string[] => [
  PUBLIC_NAMES,
  ...(delegates(layout) ? [DELEGATION] : []),
];

/** The zone's own hosted zone in the account's delegation set, its public names, and its delegation by the parent. */
export const dnsSteps = (layout: ZoneLayout): PlannedStep[] => [
  {
    step: DELEGATION_SET,
    kind: 'delegation-set',
    name: 'zonewright',
    shared: true,
    summary: 'looking for the delegation set of the account',
    // One for the account: whoever asks with this reference is given the same.
    plan: { callerReference: delegationSetReference(layout.facts.accountId) },
  },
  {
    step: HOSTED_ZONE,
    kind: 'hosted-zone',
    name: layout.domain,
    summary: `creating hosted zone ${layout.domain}`,
    plan: { domain: layout.domain, delegationSetId: output(DELEGATION_SET) },
  },
  publicNames(layout),
  ...apiName(layout),
  ...delegation(layout),
  ...privateZoneSteps(layout),
];

function publicNames({ domain, spec, ...layout }: ZoneLayout): PlannedStep {
  const ttlSeconds = spec.dns.ttlSeconds;
  const borders = machinesOf({ domain, spec, ...layout }, 'border');
  const addressOf = (slot: number) => output(borderAddress(slot), 'publicIp');
  // An authority looks services up by the names that it certifies. Those of another domain are not ours to write.
  const isOurs = spec.https !== undefined && (spec.https.domain ?? domain) === domain;
  const known = [`border.${domain}`, ...(isOurs ? [`*.${domain}`] : [])];
  return {
    step: PUBLIC_NAMES,
    kind: 'dns-records',
    name: domain,
    role: 'border',
    summary: `writing the names ${known.join(', ')} and ${borders.map(({ name }) => name).join(', ')}`,
    plan: {
      hostedZoneId: output(HOSTED_ZONE),
      records: [
        ...known.map((name) => ({
          name,
          type: 'A' as const,
          ttlSeconds,
          ...(spec.border.loadBalancer
            ? aliasOf('border')
            : { values: borders.map(({ slot }) => addressOf(slot)) }),
        })),
        ...borders.map(({ name, slot }) => ({
          name: `${name}.${domain}`,
          type: 'A' as const,
          ttlSeconds,
          values: [addressOf(slot)],
        })),
      ],
    },
  };
}

function apiName({ spec, domain }: ZoneLayout): PlannedStep[] {
  if (spec.api?.by !== 'load-balancer') return [];
  const name = `director.${domain}`;
  const records = [{ name, type: 'A' as const, ttlSeconds: spec.dns.ttlSeconds, ...aliasOf('director') }];
  const plan = { hostedZoneId: output(HOSTED_ZONE), records };
  return [
    {
      step: 'dns/api',
      kind: 'dns-records',
      name: domain,
      role: 'director',
      summary: `writing the name ${name}`,
      plan,
    },
  ];
}

/** Without a load balancer each director has records of its own, which come and go with it. */
export function directorNames(
  { spec, domain }: ZoneLayout,
  { name, role, privateIp }: MachinePlan,
  after: string,
): PlannedStep[] {
  if (spec.api?.by !== 'dns' || role !== 'director') return [];
  const record = { type: 'A', ttlSeconds: spec.dns.ttlSeconds, values: [privateIp] } as const;
  const records = [
    { ...record, name: `${name}.${domain}` },
    { ...record, name: `director.${domain}`, weighted: { identifier: name, weight: 1 } },
  ];
  return [
    {
      step: `machines/${name}/api-names`,
      kind: 'dns-records',
      name: `${domain}-${name}`,
      role,
      summary: `leading director.${domain} to ${name}`,
      plan: { hostedZoneId: output(HOSTED_ZONE), records },
      after: [after],
    },
  ];
}

function delegation(layout: ZoneLayout): PlannedStep[] {
  const { environmentHostedZoneId } = layout.facts;
  if (!delegates(layout) || environmentHostedZoneId === undefined) return [];
  return [
    {
      step: DELEGATION,
      kind: 'dns-records',
      name: layout.domain,
      summary: `delegating ${layout.domain} in hosted zone ${environmentHostedZoneId}`,
      plan: {
        hostedZoneId: environmentHostedZoneId,
        records: [
          {
            name: layout.domain,
            type: 'NS',
            ttlSeconds: DELEGATION_TTL_SECONDS,
            values: output(HOSTED_ZONE, 'nameServers'),
          },
        ],
      },
    },
  ];
}
