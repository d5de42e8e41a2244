import { parse } from '../../domain/input/parse.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { resources } from '../../domain/resources/index.ts';
import {
  newManifest,
  withManifestEntry,
  withZoneState,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { zoneFactsSchema, type ZoneFacts } from '../../domain/zone/layout/facts.ts';
import { planZone, type ZonePlan } from '../../domain/plans/zone/create.ts';
import { zoneSpecSchema, type ZoneSpec, type ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

const MINIMAL_SPEC: ZoneSpecInput = {
  environment: { name: 'prod', domain: 'prod.example.com', index: 0 },
  zone: 3,
  region: 'us-east-1',
  availabilityZones: ['us-east-1a', 'us-east-1b', 'us-east-1c'],
  image: { id: 'ami-0123456789abcdef0' },
  kubernetes: { version: '1.36.3', podCidr: '10.64.0.0/16', serviceCidr: '10.96.0.0/16' },
  border: { instanceType: 't3.small' },
  director: { instanceType: 't3.medium' },
  workers: [{ instanceType: 't3.medium', count: 1 }],
};

export const zoneSpec = (changes: Partial<ZoneSpecInput> = {}): ZoneSpec =>
  parse(zoneSpecSchema, { ...MINIMAL_SPEC, ...changes }, 'the test');

export const zoneFacts = (changes: Partial<ZoneFacts> = {}): ZoneFacts =>
  parse(
    zoneFactsSchema,
    {
      accountId: '123456789012',
      bucket: 'prod-example-com-store',
      imageId: 'ami-0123456789abcdef0',
      environmentHostedZoneId: 'Z0123456789',
      temporal: { address: 'temporal.example.com:7233', namespace: 'zonewright' },
      ...changes,
    },
    'the test',
  );

export const planOf = (spec: Partial<ZoneSpecInput> = {}, facts: Partial<ZoneFacts> = {}): ZonePlan =>
  planZone(zoneSpec(spec), zoneFacts(facts), nodeUserData);

/** The result of creating a step's resource, with exactly the fields of its kind. */
export const refOf = ({ kind, name }: Pick<PlannedStep, 'kind' | 'name'>, id: string) =>
  resources[kind].ref.parse({
    id,
    arn: `arn:aws:iam::123456789012:role/${name}`,
    roleName: name,
    profileName: name,
    publicIp: '203.0.113.1',
    privateIp: '172.16.6.10',
    availabilityZone: 'us-east-1a',
    networkInterfaceId: `eni-${id}`,
    nameServers: ['ns-1.example.net', 'ns-2.example.net'],
    dnsName: 'balancer.elb.us-east-1.amazonaws.com',
    hostedZoneId: 'Z26RNL4JYFTOTI',
    fingerprint: 'ab:cd',
    serials: ['01'],
  });

/** An active zone in which every planned resource exists, with an id derived from its step. */
export function activeZone(
  changes: Partial<ZoneSpecInput> = {},
  at = '2030-01-31T12:00:00.000Z',
): ZoneManifest {
  const spec = zoneSpec(changes);
  const facts = zoneFacts();
  const plan = planZone(spec, facts, nodeUserData);
  const made = plan.steps.reduce(
    (manifest, { step, kind, name }) => {
      const owner = {
        environment: plan.environment,
        operation: 'create',
        step,
        incarnation: 1,
        name,
        version: ZONEWRIGHT_VERSION,
      };
      return withManifestEntry(
        manifest,
        { step, kind, owner, plan: {}, ref: refOf({ kind, name }, `id-of-${step}`) },
        at,
      );
    },
    newManifest(plan, spec, at, facts),
  );
  return withZoneState(made, 'active', at);
}

/** A seeded random number generator. */
export function randomNumbers(seed: number): (below: number) => number {
  let state = seed >>> 0;
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

/** A random valid zone specification. */
export function someSpec(seed: number): Partial<ZoneSpecInput> {
  const next = randomNumbers(seed);
  const region = ['us-east-1', 'eu-central-1', 'us-gov-west-1', 'cn-north-1'][next(4)]!;
  return {
    environment: { name: 'some', domain: ['a.example.com', 'x.io'][next(2)]!, index: next(128) },
    zone: next(16),
    region,
    availabilityZones: ['b', 'a', 'd'].map((letter) => region + letter),
    kubernetes: {
      version: '1.36.3',
      podCidr: ['10.64.0.0/16', '10.0.0.0/9', '100.64.0.0/10'][next(3)]!,
      serviceCidr: ['10.128.0.0/16', '192.168.0.0/20'][next(2)]!,
    },
    network: { nat: ['single', 'per-availability-zone'][next(2)]! },
    border: {
      instanceType: 't3.small',
      publicPorts: [[], [443], [80, 443, 443]][next(3)]!,
      sshFrom: [[], ['192.0.2.0/24', '192.0.2.0/24']][next(2)]!,
    },
    workers: Array.from({ length: 1 + next(3) }, () => ({
      instanceType: 'm6i.large',
      count: 1 + next(5),
      labels: { 'example.com/pool': `pool-${next(3)}` },
    })),
    dns: { delegation: (['automatic', 'manual'] as const)[next(2)]! },
  };
}
