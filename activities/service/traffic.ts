/** Moves a service's traffic between old and new instances, with one write to the discovery etcd. */
import { Context } from '@temporalio/activity';
import { trafficSplitKey } from '../../domain/discovery/keys.ts';
import { trafficSplitSchema, type TrafficSplit } from '../../domain/discovery/traffic.ts';
import { NotYet } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { requireRoutingNotFrozen } from './guards.ts';
import { listInstancePods } from './instance-pods.ts';
import { requireReached } from './reachability.ts';
import {
  isInRouters,
  outdatedRouters,
  parseJsonOrText,
  readServiceRouting,
  registeredAddressMatchesPodIp,
} from './routing.ts';
import { connectKubernetesClients, patchStatefulSet, readStatefulSet } from './stateful-sets.ts';
import { retryCheckOnRoutingChanges } from './watch-changes.ts';
import { requireOutOfServices } from './kubernetes-services.ts';

const DELAY_MS = 1_000;

type StoredSplit = TrafficSplit | undefined;

/** Replaces a service's split atomically, and returns the result. Writes nothing if `change` returns its argument. */
export const changeTrafficSplit = (
  { discovery }: ServicesAccess,
  service: string,
  change: (stored: StoredSplit) => StoredSplit,
): Promise<StoredSplit> =>
  withDiscoveryEtcd(discovery, async (client) => {
    const key = trafficSplitKey(service);
    for (;;) {
      const [entry] = (await client.get(key).exec()).kvs;
      const stored = entry && trafficSplitSchema.safeParse(parseJsonOrText(entry.value.toString())).data;
      const wanted = change(stored);
      if (wanted === stored) return stored;
      const write = wanted ? client.put(key).value(JSON.stringify(wanted)) : client.delete().key(key);
      const { succeeded } = await client
        .if(key, 'Mod', '==', entry?.mod_revision ?? 0)
        .then(write)
        .commit();
      if (succeeded) return wanted;
    }
  });

/** Writes a roll's split, unless the roll has already written this split or a later split. */
export const advanceSplit = (
  access: ServicesAccess,
  service: string,
  split: TrafficSplit,
): Promise<StoredSplit> =>
  changeTrafficSplit(access, service, (stored) => {
    if (stored?.operation !== split.operation) return { ...split, before: stored };
    return stored.sequence >= split.sequence
      ? stored
      : { ...split, before: stored.before, targetPorts: stored.targetPorts };
  });

export const serviceTrafficHandler = (
  access: ServicesAccess,
): ResourceHandler<PlanOf<'service-traffic'>, RefOf<'service-traffic'>> => ({
  async describe({ service }, { owner }) {
    const split = await changeTrafficSplit(access, service, (stored) => stored);
    if (split?.operation !== owner.operation) return [];
    return [{ ref: { id: trafficSplitKey(service) }, owned: true, attempt: 0, mismatch: [] }];
  },

  async create({ service, ...split }, { owner: { operation } }) {
    await advanceSplit(access, service, { ...split, operation, sequence: 0 });
    return { id: trafficSplitKey(service) };
  },

  async remove(_ref, plan, { owner }) {
    if (!plan) return;
    await changeTrafficSplit(access, plan.service, (stored) =>
      stored?.operation === owner?.operation ? stored?.before : stored,
    );
  },

  leftovers: 'with its parent',
});

interface Shift {
  readonly service: string;
  readonly split: TrafficSplit;
  /** Instances that every router must have reached before the traffic moves. Absent for a rollback. */
  readonly onto?: Generation;
}

interface Retirement {
  readonly service: string;
  readonly going: readonly Generation[];
}

export const trafficMutations = (access: ServicesAccess) => ({
  /** Changes a roll's traffic split, and waits until every router applies it. */
  'service.shift': asActivity('move traffic', ({ service, split, onto }: Shift): Promise<void> => {
    let isWritten = false;
    return retryCheckOnRoutingChanges(access, async () => {
      if (!isWritten) {
        if (onto) await requireReady(access, service, onto);
        await advanceSplit(access, service, split);
        isWritten = true;
      }
      await requireApplied(access, service, split);
    });
  }),

  /** Stops generations that get no traffic, and waits until they are deregistered, so that the split can be removed. */
  'service.retire': asActivity(
    'stop the old instances',
    async ({ service, going }: Retirement): Promise<void> => {
      const cluster = connectKubernetesClients(access.kubernetes, Context.current().cancellationSignal);
      const routing = await readEffectiveRouting(access, service);
      for (const one of going) {
        const set = await readStatefulSet(cluster, service, one.generation);
        if (!set?.replicas) continue;
        if (instanceNumbers(one).some((number) => isInRouters(routing, number)))
          throw new NotYet(`${formatServiceInstanceRange(service, one)} still get traffic`, DELAY_MS);
        if (set.isFromManifests)
          requireOutOfServices(await listInstancePods(cluster, service, one.generation));
        await patchStatefulSet(cluster, set, { replicas: 0 });
      }
      await retryCheckOnRoutingChanges(access, async () => {
        const { hosts, unready } = await readEffectiveRouting(access, service);
        const { length } = going
          .flatMap(instanceNumbers)
          .filter((number) => hosts.has(number) || unready?.includes(number));
        if (length > 0) throw new NotYet(`waiting until ${length} old instances are deregistered`, DELAY_MS);
      });
    },
  ),
});

/** Checks that the instances are registered at their pods' addresses, and that every router has reached them. */
async function requireReady(access: ServicesAccess, service: string, instances: Generation): Promise<void> {
  const routing = await readEffectiveRouting(access, service);
  requireRoutingNotFrozen(service, routing);
  const requireAll = (isRegistered: (number: number) => boolean): void => {
    const { length } = instanceNumbers(instances).filter(isRegistered);
    if (length === instances.count) return;
    throw new NotYet(
      `waiting until ${formatServiceInstanceRange(service, instances)} are registered (currently ${length})`,
      DELAY_MS,
    );
  };
  requireAll((number) => routing.hosts.has(number));
  if (routing.unreached !== undefined) throw new NotYet(routing.unreached, DELAY_MS);
  const connection = { access: access.kubernetes, signal: Context.current().cancellationSignal };
  const pods = await listInstancePods(connection, service, instances.generation);
  const ips = new Map(pods.map(({ number, ip }) => [number, ip]));
  requireAll((number) => registeredAddressMatchesPodIp(ips.get(number) ?? '', routing.hosts.get(number)));
  const late = outdatedRouters(routing);
  if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
  requireReached(routing, instanceNumbers(instances));
}

/** @throws {NotYet} until every router applies this split, or a later split of the same roll */
export async function requireApplied(
  { discovery }: ServicesAccess,
  service: string,
  split: TrafficSplit,
): Promise<void> {
  const routing = await readServiceRouting(discovery, service);
  if (routing.traffic?.operation !== split.operation || routing.traffic.sequence < split.sequence)
    throw new NotYet('the border agent has not written the traffic split to the routing table yet', DELAY_MS);
  const late = outdatedRouters(routing);
  if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
}
