import { Context } from '@temporalio/activity';
import type { ZoneState } from '../../domain/services/plan/zone-state.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mustHaveBordersFor } from '../cloud/store/releases.ts';
import { mustReadServices, readActiveZoneState, type ServicesName } from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';

type Aws = Pick<Clients, 'ec2' | 's3'>;

/**
 * Service operations query the border and correct the record before they plan, so the check in `plan.make` would be too late.
 * They begin with one of the two activities below.
 */
async function checkBorders(clients: Aws, name: ServicesName): Promise<void> {
  const { info, cancellationSignal } = Context.current();
  const type = info.workflowType;
  if (type === 'RollingServiceUpdate' || type === 'ApplyServices')
    await mustHaveBordersFor(clients, name, { type }, cancellationSignal);
}

export const servicesRecordQueries = ({ ec2, s3 }: Aws) => ({
  /** What is recorded of some services. */
  'services.ground': asActivity(
    'read what a zone has',
    async ({
      services,
      ...name
    }: ServicesName & { readonly services: readonly string[] }): Promise<Pick<ZoneState, 'recorded'>> => {
      const ground = await readActiveZoneState(s3, name, Context.current().cancellationSignal);
      await checkBorders({ ec2, s3 }, name);
      const recorded = Object.entries(ground.recorded).filter(([service]) => services.includes(service));
      return { recorded: Object.fromEntries(recorded) };
    },
  ),

  /** Names of all services that a zone has, and of those that were sent where a hash of them is given. */
  'services.names': asActivity(
    'read which services there are',
    async ({ services, ...name }: ServicesName & { readonly services?: string }): Promise<string[]> => {
      const signal = Context.current().cancellationSignal;
      const { recorded } = await readActiveZoneState(s3, name, signal);
      await checkBorders({ ec2, s3 }, name);
      const sent =
        services === undefined ? {} : await mustReadServices(s3, { bucket: name.bucket, services }, signal);
      return [...new Set([...Object.keys(recorded), ...Object.keys(sent)])];
    },
  ),
});
