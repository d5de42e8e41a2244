/**
 * Machine names in an optional private hosted zone. Service names are not published there, because pods come and go
 * faster than Route 53 propagates changes.
 */
import { machineDnsLabels } from '../../discovery/names.ts';
import { output, type OutputReference, type PlannedStep, type StepName } from '../../plan.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { VPC_STEP } from '../steps/network-steps.ts';

export const PRIVATE_DOMAIN = 'zone.local';
const PRIVATE_ZONE: StepName<'hosted-zone'> = 'dns/private-zone';
/** Limit on weighted records per name: https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html */
const MAX_WEIGHTED_RECORDS = 100;

export function privateHostedZoneSteps({ spec, domain }: ZoneLayout): PlannedStep[] {
  if (spec.dns.privateZone !== true) return [];
  const plan = { domain: PRIVATE_DOMAIN, vpc: { id: output(VPC_STEP), region: spec.region } };
  const summary = `creating private hosted zone ${PRIVATE_DOMAIN}`;
  return [{ step: PRIVATE_ZONE, kind: 'hosted-zone', name: domain, summary, plan }];
}

/**
 * Plans a machine's records in the private hosted zone, with the same names that the border's DNS server uses. Each
 * machine has its own record sets, so concurrent writes never conflict.
 */
export function privateDnsRecordSteps(
  { spec, domain }: ZoneLayout,
  { name, role, slot, privateIp }: MachinePlan,
  instanceId: OutputReference<string>,
): PlannedStep[] {
  if (spec.dns.privateZone !== true) return [];
  const record = { type: 'A', ttlSeconds: spec.dns.ttlSeconds, values: [privateIp] } as const;
  const groups = machineDnsLabels(name).map((group) => `${group}.${PRIVATE_DOMAIN}`);
  const shared = slot < MAX_WEIGHTED_RECORDS ? groups : [`${name}.${PRIVATE_DOMAIN}`];
  const records = [
    ...[PRIVATE_DOMAIN, ...groups].map((above) => ({
      ...record,
      name: { ...instanceId, format: `{}.${above}` },
    })),
    ...shared.map((group) => ({ ...record, name: group, weighted: { identifier: name, weight: 1 } })),
  ];
  return [
    {
      step: `machines/${name}/names`,
      kind: 'dns-records',
      name: `${domain}-${name}`,
      role,
      summary: `creating private DNS records for ${name}`,
      plan: { hostedZoneId: output(PRIVATE_ZONE), records },
    },
  ];
}
