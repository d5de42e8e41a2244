/** Adds borders to a zone's public DNS records and load balancer, and removes them. */
import type { PlanOf } from '../../resources/index.ts';
import { hasWildcardRecord, PUBLIC_DNS_STEP } from '../dns/dns-steps.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import { planResourceUpdate, type ResourceUpdate } from '../state/amend.ts';
import { balancerStep, balancerPorts } from './load-balancer-steps.ts';
import type { ManifestEntry } from '../state/zone-manifest.ts';
import type { ZoneSpec } from '../spec/spec.ts';

type Names = PlanOf<'dns-records'>;

export interface BorderAddress {
  /** `border-1.zone03.prod.example.com` */
  readonly name: string;
  readonly publicIp: string;
}

const isSingleBorderName = (name: string): boolean => /^border-\d+\./.test(name);

/** Adds a border to the DNS records. */
export function withBorderDnsRecords(names: Names, { name, publicIp }: BorderAddress): Names {
  const records = names.records.map((record) =>
    isSingleBorderName(record.name) || record.aliasIn !== undefined
      ? record
      : { ...record, values: [...new Set([...record.values, publicIp])] },
  );
  const [first] = records;
  const isNew = first !== undefined && !records.some((record) => record.name === name);
  return {
    ...names,
    records: isNew
      ? [...records, { name, type: 'A', ttlSeconds: first.ttlSeconds, values: [publicIp] }]
      : records,
  };
}

/**
 * Removes a border from the DNS records, unless it is the last one: resolvers cache negative answers for a long time.
 */
export function withoutBorderDnsRecords(names: Names, { name, publicIp }: BorderAddress): Names {
  const records = names.records
    .filter((record) => record.name !== name)
    .map((record) => ({ ...record, values: record.values.filter((value) => value !== publicIp) }));
  return records.some(({ values }) => values.length === 0) ? names : { ...names, records };
}

type Balancer = PlanOf<'load-balancer'>;

/**
 * Adds a border to the load balancer's targets or removes it. The last target is never removed: no other could take
 * over.
 */
export function withBalancerTarget(balancer: Balancer, privateIp: string, takesRequests: boolean): Balancer {
  const targets = takesRequests
    ? [...new Set([...balancer.targets, privateIp])]
    : balancer.targets.filter((one) => one !== privateIp);
  return targets.length === 0 ? balancer : { ...balancer, targets };
}

/**
 * Returns the in-place update that sets the border load balancer's ports from the spec. Empty if they already match.
 */
export function balancerPortUpdates(made: readonly ManifestEntry[], spec: ZoneSpec): ResourceUpdate[] {
  const part = made.find(({ step }) => step === balancerStep('border'));
  const amendment =
    part &&
    planResourceUpdate(part, { ...(part.plan as Balancer), ports: balancerPorts({ spec }, 'border') });
  return amendment === undefined ? [] : [amendment];
}

/** Returns the in-place update that adds or removes the wildcard record. It points where the borders' name does now. */
export function wildcardRecordUpdates(made: readonly ManifestEntry[], layout: ZoneLayout): ResourceUpdate[] {
  const entry = made.find(({ step }) => step === PUBLIC_DNS_STEP);
  if (entry === undefined) return [];
  const plan = entry.plan as Names;
  const wildcard = `*.${layout.domain}`;
  const records = plan.records.flatMap((record) => {
    if (record.name === wildcard) return [];
    const isCopied = record.name === `border.${layout.domain}` && hasWildcardRecord(layout);
    return isCopied ? [record, { ...record, name: wildcard }] : [record];
  });
  const update = planResourceUpdate(entry, { ...plan, records });
  return update === undefined ? [] : [update];
}
