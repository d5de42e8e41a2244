/** Groups the activities of each operation into stages. Stages overlap, so their times do not add up. */
import { stage, type ActivityInterval, type OperationFigures } from './history.ts';
import type { Measurements } from './measurement.ts';

type Matches = (activity: ActivityInterval) => boolean;
type Stages = readonly (readonly [name: string, matches: Matches])[];

const NETWORK =
  /^(vpc|subnet|internet-gateway|nat-gateway|elastic-ip|route-table|route|s3-endpoint|security-group|security-group-rules)\./;

const type =
  (pattern: RegExp): Matches =>
  (activity) =>
    pattern.test(activity.type);
const summary =
  (pattern: RegExp): Matches =>
  (activity) =>
    pattern.test(activity.summary);
const both =
  (one: Matches, other: Matches): Matches =>
  (activity) =>
    one(activity) && other(activity);
const not =
  (one: Matches): Matches =>
  (activity) =>
    !one(activity);

const CREATING = type(/\.(create|ready)$/);
const SWEEPS: Matches = type(/^sweep$/);
export const BOOT_TEST: Matches = summary(/^(booting the new image|waiting for boot test)/);

export const BAKE_STAGES: Stages = [
  ['network of the builder', both(type(NETWORK), CREATING)],
  ['rights of the builder', type(/^builder-policy\.create$/)],
  ['builder launched', summary(/^starting the builder/)],
  ['builder runs until power-off', summary(/^waiting for builder/)],
  ['image', type(/^image\.(create|ready)$/)],
  ['boot test', BOOT_TEST],
  ['deleting temporary resources', type(/\.delete$/)],
  ['two sweeps for leftovers', SWEEPS],
];

const PODS = summary(/^routing pods/);

export const CREATE_STAGES: Stages = [
  ['network', both(both(type(NETWORK), CREATING), not(PODS))],
  ['roles and instance profiles', both(type(/^(role|instance-profile)\./), CREATING)],
  ['certificate authorities', type(/^authority\./)],
  ['DNS', type(/^(delegation-set|hosted-zone|dns-records)\./)],
  ['delegation seen in DNS', type(/^dns\.delegated$/)],
  ['machines launched (EC2 sees new profiles after 15 s)', type(/^instance\./)],
  ['machines boot and get certificates', type(/^machine-certificates\./)],
  ['control plane up, node ready and admitted', type(/^node-admission\./)],
  [
    'health checks: etcd, API server, controllers, node',
    type(/^(etcd\.health|(apiserver|components|node)\.ready)$/),
  ],
  ['health check: test pod', type(/^pod\.answers$/)],
];

export const JOIN_STAGES: Stages = [
  ['machine launched', type(/^instance\.(create|ready)$/)],
  ['machine boots and gets certificates', type(/^machine-certificates\./)],
  ['node registers', type(/^node\.create$/)],
  ['health checks: node and test pod', type(/^(node\.ready|pod\.(answers|remove))$/)],
  ['labels and untaint', type(/^node-admission\./)],
];

export const REMOVE_STAGES: Stages = [
  [
    'reading manifest, machine, pods and budgets',
    type(/^(manifest\.(about|parts)|instance\.look|node\.look)$/),
  ],
  ['cordon and deregistration', type(/^node-(cordon|withdrawal)\.create$/)],
  ['drain', type(/^node\.drain$/)],
  ['machine terminated', type(/^instance\.delete$/)],
  ['deleting node, routes and certificates', both(type(/\.delete$/), not(type(/^instance\./)))],
];

/** The project's limit for one run. Temporal's own limit is 51,200 events. */
const EVENT_LIMIT = 2_000;

const SLOWEST_READY: Matches = type(/^service\.(grow|running|healthy)$/);

export const ROLL_STAGES: Stages = [
  ['starting new instances', SLOWEST_READY],
  ['registering them and moving the traffic', type(/^service\.shift$/)],
  ['draining old instances', type(/^service\.drained$/)],
  ['stopping old instances', type(/^service\.retire$/)],
];

/** Records an operation's total time, its stages and the history size. */
export function addOperation(
  figures: Measurements,
  group: string,
  operation: OperationFigures,
  stages: Stages,
  /** The measurement that the total time is compared with. */
  baseline?: string,
): void {
  figures.add('whole operation', operation.seconds, {
    unit: 's',
    group,
    ...(baseline === undefined ? {} : { baseline }),
  });
  for (const [name, matches] of stages) {
    const seconds = stage(operation, matches);
    if (seconds !== undefined) figures.add(name, seconds, { unit: 's', group });
  }
  figures.add('history events', operation.events, { unit: 'events', group, target: EVENT_LIMIT });
  figures.add('history size', operation.bytes / 1024, { unit: 'KiB', group });
  figures.add('activities', operation.activities.length, { unit: 'calls', group });
}
