import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import { instancesText, numbersOf } from '../../domain/services/state/instances.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import { beat, lastBeat } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from './access.ts';
import type { Instances } from './instances.ts';
import { draining } from './draining.ts';
import { lookAtService, type FoundService } from './describe.ts';
import { behind, isAt, type Routing } from './routing.ts';
import { routingOf } from './current-routing.ts';
import { keepLooking } from './watch-changes.ts';
import { connectCluster, listPods } from './stateful-sets.ts';

const DELAY_MS = 1_000;

/** `frozenSince` instead of what was waited for: all presence is lost, and somebody shall be told. */
export interface Routed {
  readonly revision: number;
  readonly frozenSince?: string;
}

export interface Announced extends Routed {
  /** How all instances of the service are. */
  readonly generations: FoundService['generations'];
}

interface Draining {
  readonly service: string;
  readonly going: readonly Pick<Instances, 'first' | 'count'>[];
  readonly drainSeconds: number;
}
interface Drained {
  /** Routers that were not waited for to the end. */
  readonly cut: readonly string[];
  readonly frozenSince?: string;
}

/** Waits for what is announced of instances, and for what routers make of it. */
export const serviceRoutingQueries = (access: ServicesAccess) => {
  const cluster = () => connectCluster(access.kubernetes, Context.current().cancellationSignal);
  const routed = (
    service: string,
    because: (routing: Routing) => string | undefined | Promise<string | undefined>,
  ): Promise<Routed> =>
    keepLooking(access, async () => {
      const routing = await routingOf(access, service);
      const { revision, frozenSince } = routing;
      if (frozenSince !== undefined) return { revision, frozenSince };
      const open = await because(routing);
      if (open !== undefined) throw new NotYet(open, DELAY_MS);
      const late = behind(routing);
      if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
      return { revision };
    });
  const mustBeProjected = async (service: string, isRouted: boolean): Promise<void> => {
    const [pods, routing] = await Promise.all([listPods(cluster(), service), routingOf(access, service)]);
    const serving = pods.filter(({ isUp, isLeaving, isWithdrawn }) => isUp && !isLeaving && !isWithdrawn);
    const missing = serving.filter(({ number, ip }) => !isAt(ip, routing.hosts.get(number)));
    if (missing.length > 0)
      throw new NotYet(`waiting until ${missing.map(({ name }) => name).join(', ')} are announced`, DELAY_MS);
    if (!isRouted) return;
    if (routing.unreached !== undefined) throw new NotYet(routing.unreached, DELAY_MS);
    const late = behind(routing);
    if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
  };
  /** Why fewer than so many serve, by what the others say of themselves. */
  const missing = async (service: string, atLeast: number): Promise<string | undefined> => {
    const [pods, routing] = await Promise.all([listPods(cluster(), service), routingOf(access, service)]);
    const late = behind(routing);
    if (routing.hosts.size >= atLeast)
      return late.length > 0 ? `waiting for routers: ${late.join('; ')}` : undefined;
    const ill = pods.find(({ isUp }) => !isUp);
    const why = ill ? `${ill.name}: ${await whyPodIsDown(cluster().core, ill)}` : 'others are not made yet';
    return `${routing.hosts.size} of ${atLeast} instances of ${service} serve (${why})`;
  };
  return {
    /**
     * Waits until at least so many of these are announced, where their pods are, and every router knows them; says how
     * all instances of the service are then.
     */
    'service.announced': asActivity(
      'wait for presence',
      async ({ atLeast, ...instances }: Instances & { readonly atLeast: number }): Promise<Announced> => {
        const { service } = instances;
        const seen = await routed(service, async ({ hosts, unreached }) => {
          const pods = await listPods(cluster(), service);
          const own = pods
            .filter(({ number, ip }) => isAt(ip, hosts.get(number)))
            .map(({ number }) => number);
          const there = numbersOf(instances).filter((number) => own.includes(number)).length;
          if (there >= atLeast) return unreached;
          return `waiting until ${atLeast} of ${instancesText(service, instances)} are announced: ${there} are`;
        });
        const { generations } = await lookAtService(access, service, Context.current().cancellationSignal);
        return { ...seen, generations };
      },
    ),

    /** Waits until every router knows a service as its definition says. */
    'service.reached': asActivity('wait for routers', async ({ service }: { readonly service: string }) =>
      routed(service, ({ unreached }) => unreached),
    ),

    /** Waits until every instance that runs, whoever started it, is announced; `routed`: and known to every router. */
    'services.projected': asActivity(
      'wait for presence',
      async ({
        services,
        routed: isRouted,
      }: {
        readonly services: readonly string[];
        readonly routed?: boolean;
      }) => {
        await keepLooking(access, () =>
          Promise.all(services.map((service) => mustBeProjected(service, isRouted === true))),
        );
      },
    ),

    /** Waits until at least so many instances of each service are known to every router, whichever they are. */
    'services.routed': asActivity(
      'wait for services',
      async ({ strength }: { readonly strength: Readonly<Record<string, number>> }) => {
        await keepLooking(access, async () => {
          const short = await Promise.all(
            Object.entries(strength).map(([service, atLeast]) => missing(service, atLeast)),
          );
          const because = short.filter((one) => one !== undefined);
          if (because.length > 0) throw new NotYet(because.join('; '), DELAY_MS);
        });
      },
    ),

    /**
     * Waits until none of these is announced, no router's configuration has them, and none of its processes can send
     * anything to them any more; for the latter as long as it is told to, counted from when they were unknown.
     */
    'service.drained': asActivity('drain', ({ service, going, drainSeconds }: Draining): Promise<Drained> =>
      keepLooking(access, async () => {
        const routing = await routingOf(access, service);
        const { frozenSince } = routing;
        if (frozenSince !== undefined) return { cut: [], frozenSince };
        const { because, note, open } = draining(routing, going.flatMap(numbersOf), noteOf(), drainSeconds);
        beat({ draining: note ?? '' });
        if (because === undefined) return { cut: open };
        throw new NotYet(because, DELAY_MS);
      }),
    ),
  };
};

/** Since when they are unknown to routers, and until when they may take: told from one attempt to the next. */
const noteOf = (): string | undefined =>
  (lastBeat() as { draining?: string } | undefined)?.draining || undefined;
