/** Which borders the public names of a zone lead to. */
import type { PlanOf } from '../../resources/index.ts';
import { amended, type Amendment } from '../operations/amend.ts';
import { balancerStep, portsOf } from './load-balancer-steps.ts';
import type { ManifestEntry } from '../state/manifest.ts';
import type { ZoneSpec } from '../spec/spec.ts';

type Names = PlanOf<'dns-records'>;

export interface BorderAddress {
  /** `border-1.zone03.prod.example.com` */
  readonly name: string;
  readonly publicIp: string;
}

const isOfOne = (name: string): boolean => /^border-\d+\./.test(name);

/** The names once a border takes requests. */
export function withBorder(names: Names, { name, publicIp }: BorderAddress): Names {
  const records = names.records.map((record) =>
    isOfOne(record.name) || record.aliasIn !== undefined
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

/** The names once a border is to get no more requests. The only one stays: resolvers remember for long that a name has no address. */
export function withoutBorder(names: Names, { name, publicIp }: BorderAddress): Names {
  const records = names.records
    .filter((record) => record.name !== name)
    .map((record) => ({ ...record, values: record.values.filter((value) => value !== publicIp) }));
  return records.some(({ values }) => values.length === 0) ? names : { ...names, records };
}

type Balancer = PlanOf<'load-balancer'>;

/** The load balancer with a border, or without one. The only one stays: nothing is won by draining it. */
export function withTarget(balancer: Balancer, privateIp: string, takesRequests: boolean): Balancer {
  const targets = takesRequests
    ? [...new Set([...balancer.targets, privateIp])]
    : balancer.targets.filter((one) => one !== privateIp);
  return targets.length === 0 ? balancer : { ...balancer, targets };
}

/** What gives the load balancer of the borders the ports of a file, where there is one. */
export function withPorts(made: readonly ManifestEntry[], spec: ZoneSpec): Amendment[] {
  const part = made.find(({ step }) => step === balancerStep('border'));
  const amendment = part && amended(part, { ...(part.plan as Balancer), ports: portsOf({ spec }, 'border') });
  return amendment === undefined ? [] : [amendment];
}
