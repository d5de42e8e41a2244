/**
 * The names of machines in a private hosted zone, where the zone's file wants one. Those of services are not there: instances come
 * and go faster than Route 53 tells its servers.
 */
import { groupsOf } from '../../discovery/names.ts';
import { output, type Output, type PlannedStep, type StepName } from '../../plan.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { VPC } from '../steps/network-steps.ts';

const DOMAIN = 'zone.local';
const PRIVATE_ZONE: StepName<'hosted-zone'> = 'dns/private-zone';
/** Weighted records of one name: https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html */
const MOST_IN_TURNS = 100;

export function privateZoneSteps({ spec, domain }: ZoneLayout): PlannedStep[] {
  if (spec.dns.privateZone !== true) return [];
  const plan = { domain: DOMAIN, vpc: { id: output(VPC), region: spec.region } };
  const summary = `creating private hosted zone ${DOMAIN}`;
  return [{ step: PRIVATE_ZONE, kind: 'hosted-zone', name: domain, summary, plan }];
}

/** The same names that a border gives a machine. Each machine has records of its own, so that none is written by two. */
export function privateNameSteps(
  { spec, domain }: ZoneLayout,
  { name, role, slot, privateIp }: MachinePlan,
  instanceId: Output<string>,
): PlannedStep[] {
  if (spec.dns.privateZone !== true) return [];
  const record = { type: 'A', ttlSeconds: spec.dns.ttlSeconds, values: [privateIp] } as const;
  const groups = groupsOf(name).map((group) => `${group}.${DOMAIN}`);
  const shared = slot < MOST_IN_TURNS ? groups : [`${name}.${DOMAIN}`];
  const records = [
    ...[DOMAIN, ...groups].map((above) => ({ ...record, name: { ...instanceId, format: `{}.${above}` } })),
    ...shared.map((group) => ({ ...record, name: group, weighted: { identifier: name, weight: 1 } })),
  ];
  return [
    {
      step: `machines/${name}/names`,
      kind: 'dns-records',
      name: `${domain}-${name}`,
      role,
      summary: `naming ${name} in the private hosted zone`,
      plan: { hostedZoneId: output(PRIVATE_ZONE), records },
    },
  ];
}
