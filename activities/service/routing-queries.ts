import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import { sendHeartbeat, lastHeartbeatDetails } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from './access.ts';
import type { ServiceInstanceRange } from './instances.ts';
import { checkDrainProgress } from './draining.ts';
import { describeService } from './describe.ts';
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import {
  outdatedRouters,
  registeredAddressMatchesPodIp,
  type ServiceRouting,
  isInRouters,
} from './routing.ts';
import { requireReached } from './reachability.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { retryCheckOnRoutingChanges, retryCheckOnServiceChanges } from './watch-changes.ts';
import { listInstancePods, type InstancePod } from './instance-pods.ts';
import { connectKubernetesClients, listStatefulSets } from './stateful-sets.ts';
import { nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { FIRST_SURGE_POD_NUMBER, isSurgePodNumber } from '../../domain/discovery/traffic.ts';
import { deploymentGenerations } from './describe-deployment.ts';

const DELAY_MS = 1_000;

/**
 * Result of waiting for routers. `frozenSince` is set if the wait ended because the service vanished from discovery.
 */
export interface RouterWaitResult {
  readonly revision: number;
  readonly frozenSince?: string;
}

export interface RegistrationWaitResult extends RouterWaitResult {
  /** Instance counts of all the service's generations. */
  readonly generations: ServiceDescription['generations'];
}

interface ConnectionDrainInput {
  readonly service: string;
  readonly going: readonly Pick<ServiceInstanceRange, 'first' | 'count'>[];
  readonly drainSeconds: number;
}
interface ConnectionDrainResult {
  /** Routers that still had open connections when the drain timed out. */
  readonly cut: readonly string[];
  readonly frozenSince?: string;
}

/** Activities that wait for instances to register in discovery and for routers to load the changes. */
export const serviceRoutingQueries = (access: ServicesAccess) => {
  const cluster = () => connectKubernetesClients(access.kubernetes, Context.current().cancellationSignal);
  /** Waits until `because` and `confirm` give no reason to wait. `confirm` is costly, so it runs only once routers are current. */
  const routed = (
    service: string,
    because: (routing: ServiceRouting) => string | undefined,
    confirm?: (routing: ServiceRouting) => Promise<string | undefined>,
  ): Promise<RouterWaitResult> =>
    retryCheckOnRoutingChanges(access, async () => {
      const routing = await readEffectiveRouting(access, service);
      const { revision, frozenSince } = routing;
      if (frozenSince !== undefined) return { revision, frozenSince };
      const open = because(routing);
      if (open !== undefined) throw new NotYet(open, DELAY_MS);
      const late = outdatedRouters(routing);
      if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
      const unconfirmed = await confirm?.(routing);
      if (unconfirmed !== undefined) throw new NotYet(unconfirmed, DELAY_MS);
      return { revision };
    });
  const requireRegistered = async (service: string, isRouted: boolean): Promise<void> => {
    const [pods, routing] = await Promise.all([
      listInstancePods(cluster(), service),
      readEffectiveRouting(access, service),
    ]);
    const serving = pods.filter(({ isUp, isLeaving, isWithdrawn }) => isUp && !isLeaving && !isWithdrawn);
    const unregistered = serving.filter(
      ({ number, ip }) => !registeredAddressMatchesPodIp(ip, routing.hosts.get(number)),
    );
    // The containers on a lost node keep their last status, but cannot register.
    const nodes = unregistered.length === 0 ? [] : (await cluster().core.listNode()).items;
    const lost = nodes
      .filter((node) => nodeNotReadyReason(node) !== undefined)
      .map(({ metadata }) => metadata?.name);
    const missing = unregistered.filter(({ node }) => !lost.includes(node));
    if (missing.length > 0)
      throw new NotYet(
        `waiting until ${missing.map(({ name }) => name).join(', ')} are registered`,
        DELAY_MS,
      );
    if (!isRouted) return;
    if (routing.unreached !== undefined) throw new NotYet(routing.unreached, DELAY_MS);
    const late = outdatedRouters(routing);
    if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
  };
  /** Returns the wait reason while fewer than `atLeast` instances are routed, including why a pod is down. */
  const missing = async (service: string, before: number): Promise<string | undefined> => {
    const [pods, routing] = await Promise.all([
      listInstancePods(cluster(), service),
      readEffectiveRouting(access, service),
    ]);
    const serving = [...routing.hosts.keys()].filter((number) => !isSurgePodNumber(number)).length;
    const sets = serving < before ? await listStatefulSets(cluster(), service) : [];
    // An autoscaler may have removed instances since they were counted.
    const scalable = [
      ...(sets.some(({ isFromManifests }) => isFromManifests) ? sets.map(({ replicas }) => replicas) : []),
      ...(serving < before ? await deploymentGenerations(cluster(), service, pods, routing.hosts) : []).map(
        ({ count }) => count,
      ),
    ];
    const atLeast =
      scalable.length === 0
        ? before
        : Math.min(
            before,
            scalable.reduce((sum, count) => sum + count),
          );
    const late = outdatedRouters(routing);
    if (serving >= atLeast) return late.length > 0 ? `waiting for routers: ${late.join('; ')}` : undefined;
    const unhealthy = pods.find(({ isUp }) => !isUp);
    const why = unhealthy
      ? `${unhealthy.name}: ${await whyPodIsDown(cluster().core, unhealthy)}`
      : 'the other instances are not created yet';
    return `${serving} of ${atLeast} instances of ${service} are serving (${why})`;
  };
  return {
    /**
     * Waits until `atLeast` of these instances are registered at their pod IPs and every router has reached them.
     * Returns the instance counts of all generations.
     */
    'service.announced': asActivity(
      'wait for instances to register',
      async ({
        atLeast,
        ...instances
      }: ServiceInstanceRange & { readonly atLeast: number }): Promise<RegistrationWaitResult> => {
        const { service } = instances;
        const numbers = instanceNumbers(instances);
        const tooFew = (registered: readonly number[]): string | undefined =>
          registered.length < atLeast
            ? `waiting until ${atLeast} of ${formatServiceInstanceRange(service, instances)} are registered (currently ${registered.length})`
            : undefined;
        let pods: readonly InstancePod[] | undefined;
        const result = await routed(
          service,
          ({ hosts, unreached }) => tooFew(numbers.filter((number) => hosts.has(number))) ?? unreached,
          async (routing) => {
            const { hosts } = routing;
            requireReached(
              routing,
              numbers.filter((number) => hosts.has(number)),
              atLeast,
            );
            pods = await listInstancePods(cluster(), service);
            const own = pods.filter(({ number, ip }) => registeredAddressMatchesPodIp(ip, hosts.get(number)));
            const ownNumbers = new Set(own.map(({ number }) => number));
            return tooFew(numbers.filter((number) => ownNumbers.has(number)));
          },
        );
        const { generations } = await describeService(
          access,
          service,
          Context.current().cancellationSignal,
          pods,
        );
        return { ...result, generations };
      },
    ),

    /** Waits until every router has loaded the service's current definition, and reaches an instance with it. */
    'service.reached': asActivity('wait for routers', async ({ service }: { readonly service: string }) =>
      routed(
        service,
        ({ unreached }) => unreached,
        async (routing) => {
          requireReached(routing, [...routing.hosts.keys()], 1);
          return undefined;
        },
      ),
    ),

    /** Waits until all ready instances of the services are registered and, if `routed` is set, loaded by routers. */
    'services.projected': asActivity(
      'wait for instances to register',
      async ({
        services,
        routed: isRouted,
      }: {
        readonly services: readonly string[];
        readonly routed?: boolean;
      }) => {
        await retryCheckOnServiceChanges(access, () =>
          Promise.all(services.map((service) => requireRegistered(service, isRouted === true))),
        );
      },
    ),

    /** Waits until every router has loaded at least `strength[service]` instances of each service. */
    'services.routed': asActivity(
      'wait for services',
      async ({ strength }: { readonly strength: Readonly<Record<string, number>> }) => {
        await retryCheckOnServiceChanges(access, async () => {
          const short = await Promise.all(
            Object.entries(strength).map(([service, atLeast]) => missing(service, atLeast)),
          );
          const because = short.filter((one) => one !== undefined);
          if (because.length > 0) throw new NotYet(because.join('; '), DELAY_MS);
        });
      },
    ),

    /**
     * Waits until the instances are deregistered, every router has dropped them, and their connections have closed.
     * The last stage is limited to `drainSeconds`, counted from when the routers dropped them.
     */
    'service.drained': asActivity(
      'drain connections',
      ({ service, going, drainSeconds }: ConnectionDrainInput): Promise<ConnectionDrainResult> =>
        retryCheckOnRoutingChanges(access, async () => {
          const routing = await readEffectiveRouting(access, service);
          const { frozenSince } = routing;
          if (frozenSince !== undefined) return { cut: [], frozenSince };
          const { because, note, open } = checkDrainProgress(
            routing,
            withDroppedSurgePods(routing, going.flatMap(instanceNumbers)),
            lastDrainState(),
            drainSeconds,
          );
          sendHeartbeat({ draining: note ?? '' });
          if (because === undefined) return { cut: open };
          throw new NotYet(because, DELAY_MS);
        }),
    ),
  };
};

/** Adds the surge pods that the routers have dropped with their originals. `service.settle` drains the others. */
const withDroppedSurgePods = (routing: ServiceRouting, numbers: readonly number[]): number[] => [
  ...numbers,
  ...numbers.map((number) => FIRST_SURGE_POD_NUMBER + number).filter((one) => !isInRouters(routing, one)),
];

/** Reads the drain state (routing revision and deadline), which attempts pass on in their heartbeat details. */
const lastDrainState = (): string | undefined =>
  (lastHeartbeatDetails() as { draining?: string } | undefined)?.draining || undefined;
