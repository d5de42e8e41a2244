import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { machinesWithRole, type MachinePlan, type ZoneLayout } from '../layout/layout.ts';
import { DELEGATION_TTL_SECONDS, delegationSetCallerReference } from './delegation.ts';
import { borderAddressStep } from '../steps/network-steps.ts';
import { privateHostedZoneSteps } from './private-names.ts';
import { aliasRecordForLoadBalancer } from '../steps/load-balancer-steps.ts';
import { hasPublicDomain } from './public-domain.ts';

const DELEGATION_SET_STEP: StepName<'delegation-set'> = 'dns/delegation-set';
export const HOSTED_ZONE_STEP: StepName<'hosted-zone'> = 'dns/hosted-zone';
export const DELEGATION_STEP: StepName<'dns-records'> = 'dns/delegation';
export const PUBLIC_DNS_STEP: StepName<'dns-records'> = 'dns/public-names';

/** Whether zonewright writes the zone's NS records in the parent domain. */
export const managesDnsDelegation = ({ spec, facts }: ZoneLayout): boolean =>
  spec.dns.delegation === 'automatic' && facts.environmentHostedZoneId !== undefined;

/** Returns the ids of the steps that must finish before the zone's public DNS names can resolve. */
export const publicDnsStepIds = (layout: ZoneLayout): string[] =>
  hasPublicDomain(layout.spec)
    ? [PUBLIC_DNS_STEP, ...(managesDnsDelegation(layout) ? [DELEGATION_STEP] : [])]
    : [];

export const dnsSteps = (layout: ZoneLayout): PlannedStep[] => [
  ...(hasPublicDomain(layout.spec) ? publicHostedZoneSteps(layout) : []),
  ...privateHostedZoneSteps(layout),
];

/** Creates the zone's hosted zone in the account's delegation set, its public records, and its delegation. */
const publicHostedZoneSteps = (layout: ZoneLayout): PlannedStep[] => [
  {
    step: DELEGATION_SET_STEP,
    kind: 'delegation-set',
    name: 'zonewright',
    shared: true,
    summary: "finding or creating the account's delegation set",
    // Each account has one delegation set. Later zones find it by this caller reference.
    plan: { callerReference: delegationSetCallerReference(layout.facts.accountId) },
  },
  {
    step: HOSTED_ZONE_STEP,
    kind: 'hosted-zone',
    name: layout.domain,
    summary: `creating hosted zone ${layout.domain}`,
    plan: { domain: layout.domain, delegationSetId: output(DELEGATION_SET_STEP) },
  },
  publicNames(layout),
  ...apiName(layout),
  ...delegation(layout),
];

/**
 * The ACME CA must be able to resolve service host names, so there is a wildcard record if they are in the zone's domain.
 * For any other HTTPS domain, the user creates the records.
 */
export const hasWildcardRecord = ({ spec, domain }: Pick<ZoneLayout, 'spec' | 'domain'>): boolean =>
  spec.https !== undefined && (spec.https.domain ?? domain) === domain;

function publicNames({ domain, spec, ...layout }: ZoneLayout): PlannedStep {
  const ttlSeconds = spec.dns.ttlSeconds;
  const borders = machinesWithRole({ domain, spec, ...layout }, 'border');
  const addressOf = (slot: number) => output(borderAddressStep(slot), 'publicIp');
  const known = [`border.${domain}`, ...(hasWildcardRecord({ spec, domain }) ? [`*.${domain}`] : [])];
  return {
    step: PUBLIC_DNS_STEP,
    kind: 'dns-records',
    name: domain,
    role: 'border',
    summary: `creating DNS records for ${known.join(', ')} and ${borders.map(({ name }) => name).join(', ')}`,
    plan: {
      hostedZoneId: output(HOSTED_ZONE_STEP),
      records: [
        ...known.map((name) => ({
          name,
          type: 'A' as const,
          ttlSeconds,
          ...(spec.border.loadBalancer
            ? aliasRecordForLoadBalancer('border')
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
  const records = [
    { name, type: 'A' as const, ttlSeconds: spec.dns.ttlSeconds, ...aliasRecordForLoadBalancer('director') },
  ];
  const plan = { hostedZoneId: output(HOSTED_ZONE_STEP), records };
  return [
    {
      step: 'dns/api',
      kind: 'dns-records',
      name: domain,
      role: 'director',
      summary: `creating DNS records for ${name}`,
      plan,
    },
  ];
}

/** Plans the DNS records that point the API server's name at one director. Only used if `api.by` is `dns`. */
export function planApiServerDnsRecords(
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
      summary: `pointing director.${domain} at ${name}`,
      plan: { hostedZoneId: output(HOSTED_ZONE_STEP), records },
      after: [after],
    },
  ];
}

function delegation(layout: ZoneLayout): PlannedStep[] {
  const { environmentHostedZoneId } = layout.facts;
  if (!managesDnsDelegation(layout) || environmentHostedZoneId === undefined) return [];
  return [
    {
      step: DELEGATION_STEP,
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
            values: output(HOSTED_ZONE_STEP, 'nameServers'),
          },
        ],
      },
    },
  ];
}
