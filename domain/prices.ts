/** A price list: what AWS asks for resources that are paid for as long as they exist. In US dollars. */
import { z } from 'zod';
import { REGION } from './partitions.ts';

const price = z.number({ error: 'a price in US dollars, e.g. 0.0416' }).min(0);

const rates = z
  .array(z.strictObject({ above: z.number().min(0), price }))
  .meta({ description: 'A month, for each one above a number of them; nothing for those below the lowest.' });

const volume = z.strictObject({
  gib: price.meta({ description: 'A GiB a month.' }),
  iops: rates,
  throughput: rates,
});

const region = z
  .strictObject({
    instances: z
      .record(z.string(), price)
      .meta({ description: 'An hour, by instance type; "m6i.large dedicated" for that tenancy.' }),
    volumes: z.strictObject({ gp3: volume, io2: volume }).partial(),
    natGateway: price.meta({ description: 'An hour.' }),
    loadBalancer: price.meta({ description: 'An hour of a network load balancer, without its addresses.' }),
    publicAddress: price.meta({ description: 'An hour of a public IPv4 address.' }),
    hostedZone: price.meta({ description: 'A month.' }),
  })
  .partial();

export const priceListSchema = z.strictObject({
  asOf: z.iso.date('a date, e.g. "2026-01-19"').meta({ description: 'The day of these prices.' }),
  regions: z.record(z.string().regex(REGION, 'an AWS region, e.g. "eu-central-1"'), region),
});

export type PriceList = z.output<typeof priceListSchema>;
export type Rates = z.output<typeof rates>;
export type RegionPrices = z.output<typeof region>;
