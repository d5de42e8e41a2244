import { Context } from '@temporalio/activity';
import { type ZoneState, zoneStateOf } from '../../domain/services/state/zone-state.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { requireSupportedZone } from '../cloud/store/releases.ts';
import {
  readServicesSpecOrThrow,
  readActiveZoneState,
  type ZoneServicesLocation,
  readZoneServices,
} from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';
import { servicesWithoutSurge } from '../../domain/services/kubernetes/surge-pods.ts';

type Aws = Pick<WorkerAwsClients, 'ec2' | 's3'>;

/**
 * Throws if the zone's machines are too old for the running service operation. Service operations call a border before
 * they plan, so the check in `plan.make` would come too late; their first activity, one of those below, runs this.
 */
async function checkMachines(clients: Aws, name: ZoneServicesLocation): Promise<void> {
  const { info, cancellationSignal } = Context.current();
  const type = info.workflowType;
  if (type === 'RollingServiceUpdate' || type === 'ApplyServices')
    await requireSupportedZone(clients, name, type, cancellationSignal);
}

export const servicesRecordQueries = ({ ec2, s3 }: Aws) => ({
  /** Returns the recorded state of the given services. */
  'services.ground': asActivity(
    'read the services record (the list of deployed services)',
    async ({
      services,
      ...name
    }: ZoneServicesLocation & { readonly services: readonly string[] }): Promise<
      Pick<ZoneState, 'recorded'>
    > => {
      const state = await readActiveZoneState(s3, name, Context.current().cancellationSignal);
      await checkMachines({ ec2, s3 }, name);
      const recorded = Object.entries(state.recorded).filter(([service]) => services.includes(service));
      return { recorded: Object.fromEntries(recorded) };
    },
  ),

  /** Returns the services that must get no surge pods in a drain. */
  'services.withoutSurge': asActivity(
    'read the strategies of the services',
    async (name: ZoneServicesLocation): Promise<string[]> => {
      const { manifest, stored } = await readZoneServices(s3, name, Context.current().cancellationSignal);
      return servicesWithoutSurge(zoneStateOf(manifest, stored?.record).recorded);
    },
  ),

  /** Returns the names of the zone's services, plus those in the uploaded services file if its hash is given. */
  'services.names': asActivity(
    'list the services',
    async ({
      services,
      ...name
    }: ZoneServicesLocation & { readonly services?: string }): Promise<string[]> => {
      const signal = Context.current().cancellationSignal;
      const { recorded } = await readActiveZoneState(s3, name, signal);
      await checkMachines({ ec2, s3 }, name);
      const sent =
        services === undefined
          ? {}
          : await readServicesSpecOrThrow(s3, { bucket: name.bucket, services }, signal);
      return [...new Set([...Object.keys(recorded), ...Object.keys(sent)])];
    },
  ),
});
