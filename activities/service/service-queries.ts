import { Context } from '@temporalio/activity';
import { cut } from '../../domain/text/truncate.ts';
import { NotYet } from '../../domain/errors.ts';
import { moment } from '../../domain/text/time.ts';
import { instancesText, numbersOf, type InstanceState } from '../../domain/services/state/instances.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ServicesAccess } from './access.ts';
import { askInstance } from './probe-instance.ts';
import { keepLooking } from './watch-changes.ts';
import { lookAtService, type FoundService } from './describe.ts';
import type { Instances } from './instances.ts';
import { isAt } from './routing.ts';
import { connectCluster, listPods } from './stateful-sets.ts';
import { routingOf } from './current-routing.ts';
import { serviceGateQueries } from './metric-gate-queries.ts';
import { serviceRoutingQueries } from './routing-queries.ts';

export const serviceQueries = (access: ServicesAccess) => ({
  /** Returns a service's generations, definition and autoscalers. */
  'service.look': asActivity(
    'describe the service',
    async ({ service }: { readonly service: string }): Promise<FoundService> =>
      lookAtService(access, service, Context.current().cancellationSignal),
  ),
  /** Like `service.look`, for several services. */
  'services.look': asActivity(
    'describe the services',
    async ({ services }: { readonly services: readonly string[] }): Promise<Record<string, FoundService>> => {
      const { cancellationSignal } = Context.current();
      const found = services.map(
        async (name) => [name, await lookAtService(access, name, cancellationSignal)] as const,
      );
      return Object.fromEntries(await Promise.all(found));
    },
  ),
  /** Waits until the service has registrations again and its routing is no longer frozen, then describes it. */
  'service.thawed': asActivity(
    'wait for instances to register',
    async ({ service }: { readonly service: string }): Promise<FoundService> => {
      const { cancellationSignal } = Context.current();
      return keepLooking(access, async () => {
        const found = await lookAtService(access, service, cancellationSignal);
        if (found.frozenSince === undefined) return found;
        throw new NotYet(`"${service}" has lost all its registrations (since ${found.frozenSince})`, 1_000);
      });
    },
  ),
  ...serviceGateQueries(access),
  ...serviceInstanceQueries(access),
  ...serviceRoutingQueries(access),
});

const DELAY_MS = 1_000;
/** Maximum length of the reason given for each instance, as there may be hundreds of instances. */
const MAX_REASON_LENGTH = 200;

/** Activities that report on a service's instances, or wait for them to terminate or stay healthy. */
const serviceInstanceQueries = (access: ServicesAccess) => {
  const signalOf = () => Context.current().cancellationSignal;
  const cluster = () => connectCluster(access.kubernetes, signalOf());
  return {
    /** Returns the current status of each instance, for display. */
    'service.instances': asActivity(
      'describe the instances',
      async ({ service }: { readonly service: string }): Promise<InstanceState[]> => {
        const api = cluster();
        const [pods, routing] = await Promise.all([listPods(api, service), routingOf(access, service)]);
        return Promise.all(
          pods.map(async (pod) => ({
            instance: pod.number,
            generation: pod.generation,
            node: pod.node,
            address: pod.ip,
            healthy: pod.isUp,
            restarts: pod.restarts,
            routed: isAt(pod.ip, routing.hosts.get(pod.number)),
            ...(pod.isUp ? {} : { because: cut(await whyPodIsDown(api.core, pod), MAX_REASON_LENGTH) }),
          })),
        );
      },
    ),

    /** Waits until the instances' pods are gone. */
    'service.stopped': asActivity(
      'wait for instances to terminate',
      async ({ service, generation, first }: Instances) => {
        await keepLooking(access, async () => {
          const all = await listPods(cluster(), service, generation);
          const pods = all.filter(({ number }) => number >= first);
          if (pods.length > 0)
            throw new NotYet(
              `waiting until ${pods.map(({ name }) => name).join(', ')} have terminated`,
              DELAY_MS,
            );
        });
      },
    ),

    /** Monitors new instances up to the time `until`. Each check requires all of them to be healthy and registered. */
    'service.steady': asActivity(
      'watch instances',
      async ({
        until,
        health,
        ...instances
      }: Instances & { readonly until: string; readonly health: HealthCheck }) => {
        await keepLooking(access, async () => {
          await requireSteady(access, instances, health, signalOf());
          const leftMs = Date.parse(until) - temporalNow();
          if (leftMs > 0)
            throw new NotYet(
              `watching ${instancesText(instances.service, instances)} until ${moment(until)}`,
              Math.min(DELAY_MS, leftMs),
            );
        });
      },
    ),
  };
};

async function requireSteady(
  access: ServicesAccess,
  instances: Instances,
  health: HealthCheck,
  signal: AbortSignal,
): Promise<void> {
  const { service, generation } = instances;
  const [pods, routing] = await Promise.all([
    listPods(connectCluster(access.kubernetes, signal), service, generation),
    routingOf(access, service),
  ]);
  const answers = await Promise.all(pods.map(({ ip }) => askInstance(ip, health, signal)));
  const unregistered = numbersOf(instances).filter((number) => !routing.hosts.has(number));
  const unhealthy = pods.flatMap(({ number }, at) =>
    answers[at] === undefined ? [] : [`@${number}: ${answers[at]}`],
  );
  if (routing.frozenSince === undefined && unregistered.length + unhealthy.length === 0) return;
  throw new NotYet(
    `watching ${instancesText(service, instances)}: ${[
      ...(routing.frozenSince === undefined
        ? []
        : [`all registrations are lost (since ${routing.frozenSince})`]),
      ...(unregistered.length === 0 ? [] : [`not registered: @${unregistered.join(', @')}`]),
      ...(unhealthy.length === 0 ? [] : [`not healthy: ${unhealthy.join('; ')}`]),
    ].join('; ')}`,
    DELAY_MS,
  );
}
