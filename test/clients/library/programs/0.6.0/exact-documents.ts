/** A program that has the compiler check every field of its documents. */
import type { ServicesFile, ZoneFile } from 'zonewright';

const instanceType = 't3.medium';

export const pools: ZoneFile<'exact'>['workers'] = [
  { instanceType, min: 0, max: 2, spot: true, taints: ['batch=yes:NoSchedule'] },
  // @ts-expect-error: not a number
  { instanceType, count: 'two' },
  // @ts-expect-error: a misspelt key
  { instanceType, count: 2, spot: { instanceTyps: [] } },
];

export const services: ServicesFile<'exact'> = {
  // @ts-expect-error: not a percentage
  web: { strategy: { canary: { traffic_percent: true } } },
};
