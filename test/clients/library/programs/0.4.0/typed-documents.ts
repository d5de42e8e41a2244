/** A program that writes its documents inline. `ZoneFile` and `ServicesFile` refuse mistakes, and accept what a file can say. */
import type { OperationInputs, ServicesFile, ZoneFile } from 'zonewright';

const spec = {
  environment: { name: 'dev', domain: 'dev.example.com', index: 0 },
  region: 'us-east-1',
  availabilityZones: ['us-east-1a', 'us-east-1b', 'us-east-1c'],
  image: { recipe: 'builtin:zone' },
  kubernetes: { version: '1.36.3', podCidr: '10.64.0.0/16', serviceCidr: '10.96.0.0/16' },
  dns: { delegation: 'manual' },
  border: { instanceType: 't3.small', loadBalancer: true },
  director: { instanceType: 't3.medium', count: 3 },
  workers: [{ instanceType: 't3.medium', count: 2 }],
};
const containers = [{ name: 'web', image: 'web:1', port: 80, environment: { A: 1 } }];
declare const untyped: Readonly<Record<string, unknown>>;
declare const typed: ZoneFile;
declare const anyObject: object;

declare function createZone(input: OperationInputs['CreateZone']): void;
declare function apply(services: OperationInputs['ApplyServices']['services']): void;

createZone({ spec });
createZone({ spec: untyped });
createZone({ spec: typed });
createZone({ spec: anyObject });
createZone({ spec: { ...spec, zone: 'zone03', https: false } satisfies ZoneFile });
// @ts-expect-error: no key of a zone file
createZone({ spec: { regoin: 5 } satisfies ZoneFile });
// @ts-expect-error: a misspelt key
createZone({ spec: { ...spec, regoin: 5 } satisfies ZoneFile });

apply(untyped);
apply({ web: { containers, num_instances: 'all' } });
apply({ web: { containers, num_instances: 'all' } } satisfies ServicesFile);
// @ts-expect-error: a misspelt key
apply({ web: { containers, instances: 2 } } satisfies ServicesFile);
// @ts-expect-error: not a number
apply({ web: { containers, drain_seconds: 'two' } } satisfies ServicesFile);

export const regionOf = ({ spec: one }: OperationInputs['CreateZone']): string | undefined =>
  one && 'region' in one ? one.region : undefined;
