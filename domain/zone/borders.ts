/** Which borders the public names of a zone lead to. */
import type { PlanOf } from '../resources/index.ts';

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
    isOfOne(record.name) ? record : { ...record, values: [...new Set([...record.values, publicIp])] },
  );
  const [first] = records;
  const isNew = first !== undefined && !records.some((record) => record.name === name);
  return { ...names, records: isNew ? [...records, { ...first, name, values: [publicIp] }] : records };
}

/** The names once a border is to get no more requests. The only one stays: resolvers remember for long that a name has no address. */
export function withoutBorder(names: Names, { name, publicIp }: BorderAddress): Names {
  const records = names.records
    .filter((record) => record.name !== name)
    .map((record) => ({ ...record, values: record.values.filter((value) => value !== publicIp) }));
  return records.some(({ values }) => values.length === 0) ? names : { ...names, records };
}
