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
  'service.look': asActivity(
    'look at a service',
    async ({ service }: { readonly service: string }): Promise<FoundService> =>
      lookAtService(access, service, Context.current().cancellationSignal),
  ),
  /** The same of several services at once. */
  'services.look': asActivity(
    'look at services',
    async ({ services }: { readonly services: readonly string[] }): Promise<Record<string, FoundService>> => {
      const { cancellationSignal } = Context.current();
      const found = services.map(
        async (name) => [name, await lookAtService(access, name, cancellationSignal)] as const,
      );
      return Object.fromEntries(await Promise.all(found));
    },
  ),
  /** Waits until presence is back, and says what is found then. */
  'service.thawed': asActivity(
    'wait for presence',
    async ({ service }: { readonly service: string }): Promise<FoundService> => {
      const { cancellationSignal } = Context.current();
      return keepLooking(access, async () => {
        const found = await lookAtService(access, service, cancellationSignal);
        if (found.frozenSince === undefined) return found;
        throw new NotYet(`all presence of "${service}" is lost since ${found.frozenSince}`, 1_000);
      });
    },
  ),
  ...serviceGateQueries(access),
  ...serviceInstanceLooks(access),
  ...serviceRoutingQueries(access),
});

const DELAY_MS = 1_000;
/** Of what is said about one instance: there may be hundreds. */
const MOST_LETTERS = 200;

/** Waits for what instances do themselves: end, stay healthy. */
const serviceInstanceLooks = (access: ServicesAccess) => {
  const signalOf = () => Context.current().cancellationSignal;
  const cluster = () => connectCluster(access.kubernetes, signalOf());
  return {
    /** How each instance is at this moment, for people. */
    'service.instances': asActivity(
      'look at instances',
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
            ...(pod.isUp ? {} : { because: cut(await whyPodIsDown(api.core, pod), MOST_LETTERS) }),
          })),
        );
      },
    ),

    /** Waits until instances have ended. */
    'service.stopped': asActivity(
      'wait for instances to end',
      async ({ service, generation, first }: Instances) => {
        await keepLooking(access, async () => {
          const all = await listPods(cluster(), service, generation);
          const pods = all.filter(({ number }) => number >= first);
          if (pods.length > 0)
            throw new NotYet(`waiting until ${pods.map(({ name }) => name).join(', ')} have ended`, DELAY_MS);
        });
      },
    ),

    /** Watches instances that have taken over: each look asks all of them and that all are announced. */
    'service.steady': asActivity(
      'watch instances',
      async ({
        until,
        health,
        ...instances
      }: Instances & { readonly until: string; readonly health: HealthCheck }) => {
        await keepLooking(access, async () => {
          await steady(access, instances, health, signalOf());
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

async function steady(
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
  const gone = numbersOf(instances).filter((number) => !routing.hosts.has(number));
  const ill = pods.flatMap(({ number }, at) =>
    answers[at] === undefined ? [] : [`@${number}: ${answers[at]}`],
  );
  if (routing.frozenSince === undefined && gone.length + ill.length === 0) return;
  throw new NotYet(
    `watching ${instancesText(service, instances)}: ${[
      ...(routing.frozenSince === undefined ? [] : [`all presence is lost since ${routing.frozenSince}`]),
      ...(gone.length === 0 ? [] : [`not announced: @${gone.join(', @')}`]),
      ...(ill.length === 0 ? [] : [`not healthy: ${ill.join('; ')}`]),
    ].join('; ')}`,
    DELAY_MS,
  );
}
