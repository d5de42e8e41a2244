import { discoveryMember } from '../../domain/resources/discovery-member.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { discoveryStep } from '../../domain/zone/steps/machine-steps.ts';
import type { Operation } from '../runtime/operation.ts';
import { partsOfSteps } from '../manifest/resources.ts';
import { recordedOf } from '../manifest/services.ts';
import { catchUp } from '../manifest/catch-up.ts';

export interface RestoredDiscovery {
  /** Lets everybody in but routers, and says how services are reached. */
  readonly seed: () => Promise<void>;
  /** Lets routers in once all that runs is announced; returns when they route by it. */
  readonly works: () => Promise<void>;
}

/**
 * The discovery etcd of a fresh director is empty: who may announce comes from the manifest, how services are reached
 * from their record, presence from the agents. Routers keep what they have loaded, and are let in last, so that none
 * sees half of it.
 */
export async function restoredDiscovery(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
): Promise<RestoredDiscovery> {
  const name = { bucket, key: manifestKey(zone) };
  const { machines } = await operation.look('manifest.about', name, 'reading the manifest');
  const steps = machines.map(discoveryStep);
  const parts = await partsOfSteps(
    operation,
    { zone, bucket },
    steps,
    'reading who is a member of discovery',
  );
  const services = await operation.look('services.names', { bucket, zone }, 'reading which services it has');
  const recorded = await recordedOf(operation, { bucket, zone }, services);
  const members = parts.map(({ plan }) => discoveryMember.plan.parse(plan));
  return {
    seed: async () => {
      await letIn(operation, zone, 'agents', members.map(withheld));
      await catchUp(operation, zone, 'add', {
        step: 'discovery/definitions',
        kind: 'service-definition',
        summary: 'defining how services are reached',
        plans: Object.entries(recorded).map(([service, { definition }]) => ({ service, definition })),
      });
    },
    works: () => routeAgain(operation, zone, services, members.filter(isRouting)),
  };
}

type Member = PlanOf<'discovery-member'>;

async function routeAgain(
  operation: Operation,
  zone: string,
  services: readonly string[],
  routers: readonly Member[],
) {
  const projected = async (what: string, routed: boolean) => {
    if (services.length > 0)
      await operation.waitFor('services.projected', { services, routed }, { what, zone });
  };
  await projected('all that runs to be announced again', false);
  await letIn(operation, zone, 'routers', routers);
  if (routers.length > 0)
    await operation.waitFor('discovery.loaded', { revision: 0 }, { what: 'routers to answer', zone });
  await projected('every router to route by what is announced', true);
}

const letIn = (operation: Operation, zone: string, who: string, plans: readonly Member[]) =>
  catchUp(operation, zone, 'add', {
    step: `discovery/${who}`,
    kind: 'discovery-member',
    summary: `letting ${who} into the fresh discovery`,
    plans,
  });

const isRouting = ({ podCidr, router }: Member): boolean => podCidr === undefined || router === true;

const withheld = (member: Member): Member => (isRouting(member) ? { ...member, withheld: 'router' } : member);
