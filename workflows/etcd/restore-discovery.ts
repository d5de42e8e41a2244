import { discoveryMember } from '../../domain/resources/discovery-member.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { discoveryMemberStepId } from '../../domain/zone/steps/machine-steps.ts';
import type { Operation } from '../runtime/operation.ts';
import { readManifestEntries } from '../shared/resources.ts';
import { readRecordedServices } from '../shared/services.ts';
import { applyMissedChangesToEtcd } from '../shared/catch-up.ts';
import { isRouted } from '../../domain/services/spec/without-deployment.ts';

export interface ServiceDiscoveryRestorer {
  /** Grants all agents except routers access to discovery, and writes the service definitions. */
  readonly seed: () => Promise<void>;
  /** Grants routers access once every running instance is registered. Returns when they have loaded the routes. */
  readonly resumeRouting: () => Promise<void>;
}

/**
 * Refills the discovery etcd, which is empty on a new director. Members come from the manifest, service definitions from
 * the services record, and registrations from the agents. Routers keep their last configuration and get access last, so
 * that they never load an incomplete state.
 */
export async function prepareDiscoveryRestore(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
): Promise<ServiceDiscoveryRestorer> {
  const name = { bucket, key: manifestKey(zone) };
  const { machines } = await operation.read['manifest.about'](name, 'reading the manifest');
  const steps = machines.map(discoveryMemberStepId);
  const parts = await readManifestEntries(
    operation,
    { zone, bucket },
    steps,
    'reading the members of the service discovery etcd',
  );
  const services = await operation.read['services.names']({ bucket, zone }, 'listing the services');
  const recorded = await readRecordedServices(operation, { bucket, zone }, services);
  const members = parts.map(({ plan }) => discoveryMember.plan.parse(plan));
  return {
    seed: async () => {
      await grantAccess(operation, zone, 'agents', members.map(withoutRouterAccess));
      await applyMissedChangesToEtcd(operation, zone, 'add', {
        step: 'discovery/definitions',
        kind: 'service-definition',
        summary: 'writing the service definitions',
        plans: Object.entries(recorded)
          .filter(([, one]) => isRouted(one))
          .map(([service, { definition }]) => ({ service, definition })),
      });
    },
    resumeRouting: () => resumeRouting(operation, zone, services, members.filter(runsRouter)),
  };
}

type Member = PlanOf<'discovery-member'>;

async function resumeRouting(
  operation: Operation,
  zone: string,
  services: readonly string[],
  routers: readonly Member[],
) {
  const waitForServices = async (what: string, routed: boolean) => {
    if (services.length > 0)
      await operation.skippable('those instances', () =>
        operation.waitFor['services.projected']({ services, routed }, { what, zone }),
      );
  };
  await waitForServices('all running instances to register again', false);
  await grantAccess(operation, zone, 'routers', routers);
  if (routers.length > 0) {
    const found = await operation.waitFor['discovery.loaded'](
      { revision: 0 },
      { what: 'routers to respond', zone },
    );
    // A dead border must not hold up the restore.
    const isPartial = found.silent.length > 0 && found.silent.length < found.routers.length;
    if (isPartial) return;
  }
  await waitForServices('every HAProxy router to load the registered service instances', true);
}

const grantAccess = (operation: Operation, zone: string, group: string, plans: readonly Member[]) =>
  applyMissedChangesToEtcd(operation, zone, 'add', {
    step: `discovery/${group}`,
    kind: 'discovery-member',
    summary: `granting ${group} access to the new discovery etcd`,
    plans,
  });

const runsRouter = ({ podCidr, router }: Member): boolean => podCidr === undefined || router === true;

const withoutRouterAccess = (member: Member): Member =>
  runsRouter(member) ? { ...member, withheld: 'router' } : member;
