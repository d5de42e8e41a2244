/** Verbs of `zonewright service` that only look. */
import type { Command } from 'commander';
import type { ExitCode } from '../../../connections/errors.ts';
import { changesText } from '../../../domain/services/plan/difference.ts';
import type { ZoneState } from '../../../domain/services/plan/zone-state.ts';
import { instancesText } from '../../../domain/services/state/instances.ts';
import type { RecordedService } from '../../../domain/services/state/record.ts';
import { reasonSuffix } from '../../../domain/text/people.ts';
import { printable } from '../../../domain/text/printable.ts';
import { table, verb, type Output } from '../../terminal/output.ts';
import { warnUnreadable } from '../../unreadable.ts';
import { addServiceLogs } from '../logs/commands.ts';

export function addServiceQueries(service: Command): void {
  service
    .command('list')
    .argument('[zone]', 'e.g. zone03; all active ones without it')
    .description('services of a zone')
    .action(verb(list));

  service
    .command('show')
    .argument('<zone>', 'e.g. zone03')
    .argument('<service>', 'e.g. web')
    .description('how a service is reached, and how each of its instances is')
    .action(
      verb(async (output, zone: string, name: string) =>
        (await import('./show.ts')).printService(output, zone, name),
      ),
    );

  service
    .command('core')
    .argument('<zone>', 'e.g. zone03')
    .description("the zone's own services, in the form of services.yml")
    .action(
      verb(async (output, zone: string) => (await import('./core.ts')).printCoreServices(output, zone)),
    );

  addServiceLogs(service);

  service
    .command('history')
    .argument('<zone>', 'e.g. zone03')
    .argument('<service>', 'e.g. web')
    .description('what a service was told to be, and by whom; "service rollback" goes back to it')
    .action(verb(history));

  service
    .command('routes')
    .argument('[zone]', 'e.g. zone03; the only active zone without it')
    .description('what is announced and routed this very moment, asked from inside the zone')
    .action(verb(routes));
}

async function routes(output: Output, zone?: string): Promise<ExitCode | void> {
  const { printRoutes } = await import('./routes.ts');
  return printRoutes(output, zone);
}

async function history(output: Output, zone: string, service: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readZoneState } = await import('../../services/zone-state.ts');
  const { readRevisions } = await import('../../services/revisions.ts');
  const context = loadContext();
  const ground = await readZoneState(context, zone);
  const revisions = await readRevisions(context, ground, service);
  const lines = revisions.map(({ revision, at, version, actor, reason, spec }, place) => {
    const changes = changesText(revisions[place - 1]?.spec, spec).map((line) => `    ${line}`);
    const head = `${revision}  ${at.slice(0, 19)}  ${version}  ${printable(actor)}${reasonSuffix(reason)}`;
    return [head, ...changes].join('\n');
  });
  output.result(
    { format: 'revisions/1', zone: ground.zone, service, revisions },
    lines.length > 0 ? lines.toReversed().join('\n') : 'No revision is kept; the next change makes the first',
  );
}
async function list(output: Output, zone: string | undefined): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readZoneState, readZoneStates } = await import('../../services/zone-state.ts');
  const context = loadContext();
  const grounds =
    zone === undefined ? await readZoneStates(context, warnUnreadable) : [await readZoneState(context, zone)];
  const services = grounds.flatMap((ground) =>
    Object.entries(ground.recorded).map(([name, recorded]) => summary(ground, name, recorded)),
  );
  const rows = services.map((one) => [
    one.zone,
    one.service,
    one.instances,
    one.version,
    one.images.join(', ') || 'unit of its machines',
    one.changedAt.slice(0, 19),
  ]);
  const head = ['zone', 'service', 'instances', 'version', 'images', 'changed (UTC)'];
  output.result(
    { format: 'services/1', services },
    rows.length > 0 ? table(head, rows) : 'No service; "zonewright service apply" starts some',
  );
}

const summary = ({ zone }: ZoneState, service: string, recorded: RecordedService) => ({
  zone,
  service,
  instances: recorded.generations.map((one) => instancesText(service, one)).join(' and '),
  version: recorded.version,
  images: recorded.spec.containers.map(({ image }) => image),
  changedAt: recorded.at,
  operation: recorded.operation,
});
