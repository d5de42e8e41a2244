import { Context } from '@temporalio/activity';
import { truncate } from '../../domain/text/truncate.ts';
import { NotYet } from '../../domain/errors.ts';
import type { InstanceState } from '../../domain/services/state/instances.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ServicesAccess } from './access.ts';
import { retryCheckOnPodChanges, retryCheckOnServiceChanges } from './watch-changes.ts';
import { describeService } from './describe.ts';
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import type { ServiceInstanceRange } from './instances.ts';
import { registeredAddressMatchesPodIp } from './routing.ts';
import { listInstancePods } from './instance-pods.ts';
import { connectKubernetesClients } from './stateful-sets.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { metricGateQueries } from './metric-gate-queries.ts';
import { serviceRoutingQueries } from './routing-queries.ts';
import { soakQueries } from './soak.ts';
import { lostNodes } from './dead-machines.ts';

export const serviceQueries = (access: ServicesAccess) => ({
  /** Returns a service's generations, definition and autoscalers. */
  'service.look': asActivity(
    'describe the service',
    async ({ service }: { readonly service: string }): Promise<ServiceDescription> =>
      describeService(access, service, Context.current().cancellationSignal),
  ),
  /** Like `service.look`, for several services. */
  'services.look': asActivity(
    'describe the services',
    async ({
      services,
    }: {
      readonly services: readonly string[];
    }): Promise<Record<string, ServiceDescription>> => {
      const { cancellationSignal } = Context.current();
      const found = services.map(
        async (name) => [name, await describeService(access, name, cancellationSignal)] as const,
      );
      return Object.fromEntries(await Promise.all(found));
    },
  ),
  /** Waits until a service that lost all its registrations in discovery has some again, then describes it. */
  'service.thawed': asActivity(
    'wait for instances to register',
    async ({ service }: { readonly service: string }): Promise<ServiceDescription> => {
      const { cancellationSignal } = Context.current();
      return retryCheckOnServiceChanges(access, async () => {
        const found = await describeService(access, service, cancellationSignal);
        if (found.frozenSince === undefined) return found;
        throw new NotYet(
          `"${service}" has lost all its registrations in service discovery (since ${found.frozenSince})`,
          1_000,
        );
      });
    },
  ),
  ...metricGateQueries(access),
  ...soakQueries(access),
  ...serviceInstanceQueries(access),
  ...serviceRoutingQueries(access),
});

const DELAY_MS = 1_000;
/** Maximum length of the reason given for each instance, as there may be hundreds of instances. */
const MAX_REASON_LENGTH = 200;

/** Activities that report on a service's instances, or wait for them to terminate or stay healthy. */
const serviceInstanceQueries = (access: ServicesAccess) => {
  const signalOf = () => Context.current().cancellationSignal;
  const cluster = () => connectKubernetesClients(access.kubernetes, signalOf());
  return {
    /** Returns the current status of each instance, for display. */
    'service.instances': asActivity(
      'describe the instances',
      async ({ service }: { readonly service: string }): Promise<InstanceState[]> => {
        const api = cluster();
        const [pods, routing] = await Promise.all([
          listInstancePods(api, service),
          readEffectiveRouting(access, service),
        ]);
        return Promise.all(
          pods.map(async (pod) => ({
            instance: pod.number,
            generation: pod.generation,
            node: pod.node,
            address: pod.ip,
            healthy: pod.isUp,
            restarts: pod.restarts,
            routed:
              !routing.standby?.has(pod.number) &&
              (registeredAddressMatchesPodIp(pod.ip, routing.hosts.get(pod.number)) ||
                routing.unready?.includes(pod.number) === true),
            ...(pod.isUp ? {} : { because: truncate(await whyPodIsDown(api.core, pod), MAX_REASON_LENGTH) }),
          })),
        );
      },
    ),

    /** Waits until the instances' pods are gone, except those on a node that cannot confirm it. */
    'service.stopped': asActivity(
      'wait for instances to terminate',
      async ({ service, generation, first }: ServiceInstanceRange) => {
        const lost = await lostNodes(cluster());
        await retryCheckOnPodChanges(access, { service, generation }, (all) => {
          const pods = all.filter(({ number, node }) => number >= first && !lost.includes(node));
          if (pods.length > 0)
            throw new NotYet(
              `waiting until ${pods.map(({ name }) => name).join(', ')} have terminated`,
              DELAY_MS,
            );
        });
      },
    ),
  };
};
