/** `types.test.ts` compiles this file: the types of inline documents refuse mistakes, and accept what a file can say. */
import type { OperationInputs, ZoneFile } from '../../clients/library/api.ts';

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

declare function createZone(input: OperationInputs['CreateZone']): void;
declare function apply(services: OperationInputs['ApplyServices']['services']): void;

createZone({ spec });
createZone({ spec: untyped });
createZone({ spec: { ...spec, zone: 'zone03', https: false } satisfies ZoneFile });
// @ts-expect-error: no key of a zone file
createZone({ spec: { regoin: 5 } });
// @ts-expect-error: a misspelt key
createZone({ spec: { ...spec, regoin: 5 } });

apply(untyped);
apply({ web: { containers, num_instances: 'all' } });
// @ts-expect-error: a misspelt key
apply({ web: { containers, instances: 2 } });
// @ts-expect-error: not a number
apply({ web: { containers, drain_seconds: 'two' } });
