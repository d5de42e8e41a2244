/** The read-only commands of `zonewright service`. */
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import type { ExitCode } from '../../../connections/errors.ts';
import { displayedSpecDifferences } from '../../../domain/services/spec/difference.ts';
import { reasonSuffix } from '../../../domain/text/actors.ts';
import { printable } from '../../../domain/text/printable.ts';
import { addServiceLogsCommand } from '../logs/commands.ts';

export function addReadOnlyServiceCommands(service: CliCommand): void {
  service
    .command('list')
    .argument('[zone]', 'zone name (default: all active zones)')
    .description('list services')
    .example('service list zone03')
    .action(
      commandAction(async (output, zone: string | undefined) =>
        (await import('./list.ts')).printServices(output, zone),
      ),
    );

  service
    .command('show')
    .argument('<zone>', 'zone name')
    .argument('<service>', 'service name')
    .description("show a service's URLs and the health of its instances")
    .example('service show zone03 web')
    .action(
      commandAction(async (output, zone: string, name: string) =>
        (await import('./show.ts')).printService(output, zone, name),
      ),
    );

  service
    .command('core')
    .argument('<zone>', 'zone name')
    .description("print a zone's built-in services in the format of services.yml")
    .example('service core zone03')
    .action(
      commandAction(async (output, zone: string) =>
        (await import('./core.ts')).printCoreServices(output, zone),
      ),
    );

  addServiceLogsCommand(service);

  service
    .command('history')
    .argument('<zone>', 'zone name')
    .argument('<service>', 'service name')
    .description("list a service's revisions, with their author and changes")
    .example('service history zone03 web')
    .action(commandAction(history));

  service
    .command('routes')
    .argument('[zone]', 'zone name (default: the only active zone)')
    .description("show a zone's registered service instances and the live state of its HAProxy routers")
    .example('service routes zone03')
    .action(commandAction(routes));
}

async function routes(output: Output, zone?: string): Promise<ExitCode | void> {
  const { printRoutes } = await import('./routes.ts');
  return printRoutes(output, zone);
}

async function history(output: Output, zone: string, name: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readZoneState } = await import('../../../planning/zones/zone-state.ts');
  const { readRevisions } = await import('../../../planning/services/revisions.ts');
  const context = loadContext();
  const state = await readZoneState(context, zone);
  const { servicesNamed } = await import('../../../domain/services/state/zone-state.ts');
  const [service] = servicesNamed(state, name);
  const revisions = await readRevisions(context, state, service);
  const lines = revisions.map(({ revision, at, version, actor, reason, spec }, index) => {
    const changes = displayedSpecDifferences(revisions[index - 1]?.spec, spec).map((line) => `    ${line}`);
    const head = `${revision}  ${at.slice(0, 19)}  ${version}  ${printable(actor)}${reasonSuffix(reason)}`;
    return [head, ...changes].join('\n');
  });
  output.result(
    { format: 'revisions/1', zone: state.zone, service, revisions },
    lines.length > 0
      ? lines.toReversed().join('\n')
      : 'No revisions yet; the next change records the first one',
  );
}
