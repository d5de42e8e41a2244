import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import { asActivity } from '../frame/failures.ts';
import type { ServicesAccess } from '../services/access.ts';
import { lookAtService, type FoundService } from '../services/found.ts';
import { keepLooking } from '../services/keep-looking.ts';
import { serviceGateLooks } from './service-gate.ts';
import { serviceInstanceLooks } from './service-instances.ts';
import { serviceRoutingLooks } from './service-routing.ts';

export const serviceLooks = (access: ServicesAccess) => ({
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
  ...serviceGateLooks(access),
  ...serviceInstanceLooks(access),
  ...serviceRoutingLooks(access),
});
