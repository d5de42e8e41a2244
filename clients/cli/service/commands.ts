/** `zonewright service`: change services of a zone, and look at them. */
import type { Command } from 'commander';
import type { ApplyOptions } from '../../requests/apply-services.ts';
import type { RollFlags } from '../../requests/roll-options.ts';
import type { RollingUpdateOptions } from '../../requests/rolling-service-update.ts';
import { parseDuration, parseDurationOrZero } from '../shared/operation-options.ts';
import type { Prepare } from '../shared/perform.ts';
import { addServiceQueries } from './inspect.ts';
import { plansOperation, startsOperation } from '../shared/operation-command.ts';
import { count, countOrPart } from '../shared/numbers.ts';

const apply: Prepare<[file: string, wish: ApplyOptions]> = async (sources, file, wish) =>
  (await import('../../requests/apply-services.ts')).prepareApplyServices(sources, file, wish);

const withRollOptions = (command: Command): Command =>
  command
    .option('--batch <count>', 'start at most so many at the same time, e.g. 5 or 25%', countOrPart)
    .option(
      '--soak <duration>',
      'how long the new ones must hold out before the old are forgotten',
      parseDurationOrZero,
    )
    .option('--give-up <duration>', 'how long each wait may take before it has failed', parseDuration);

const withApplyOptions = (command: Command): Command =>
  withRollOptions(command.argument('<file>', 'e.g. examples/services.yml'))
    .option('--zone <zone>', 'e.g. zone03; the only active zone without it')
    .option('--only <service...>', 'leave all other services as they are')
    .option('--prune', 'also stop services that the file does not name');

export function addServiceCommands(program: Command): void {
  const service = program.command('service').description('services: plan, apply, roll, scale, look');
  /** A verb about one service of a zone. */
  const about = (name: string): Command =>
    withRollOptions(
      service.command(name).argument('<zone>', 'e.g. zone03').argument('<service>', 'e.g. web'),
    );
  const rolling = (name: string): Command =>
    about(name)
      .option('--queue', 'while it is rolled already: follow once that roll has ended')
      .option('--supersede', 'while it is rolled already: take that roll back, and follow then');

  plansOperation(
    withApplyOptions(service.command('plan')).description(
      'say what "service apply" would do; change nothing',
    ),
    apply,
  );

  startsOperation(
    withApplyOptions(service.command('apply')).description(
      'bring the services of a zone to what a file says, one after the other',
    ),
    apply,
  );

  const changes = () => import('../../requests/rolling-service-update.ts');
  startsOperation(
    rolling('roll')
      .option('--image <image...>', 'run this image; <container>=<image> where there are several')
      .option('--file <file>', 'take the service as this file has it')
      .description('replace the instances of a service without a lost request'),
    async (sources, zone: string, name: string, wish: RollingUpdateOptions) =>
      (await changes()).prepareRollingUpdate(sources, zone, name, wish),
  );

  startsOperation(
    rolling('restart').description('replace the instances of a service by new ones of the same version'),
    async (sources, zone: string, name: string, wish: RollFlags) =>
      (await changes()).prepareRestart(sources, zone, name, wish),
  );

  startsOperation(
    rolling('scale')
      .argument('<instances>', 'how many; "all": one for each worker that it may run on')
      .description('start or stop only the instances that are too few or too many'),
    async (sources, zone: string, name: string, count: string, wish: RollFlags) =>
      (await changes()).prepareScale(sources, zone, name, count, wish),
  );

  startsOperation(
    rolling('rollback')
      .option('--to <revision>', 'as "service history" numbers them; the one before without it', count)
      .description('bring a service back to what it was told to be before'),
    async (sources, zone: string, name: string, wish: RollFlags & { readonly to?: number }) =>
      (await changes()).prepareRollback(sources, zone, name, wish),
  );

  startsOperation(
    about('rm').description('stop a service; "service rollback" brings it back'),
    async (sources, zone: string, name: string, wish: RollFlags) =>
      (await import('../../requests/apply-services.ts')).prepareServiceRemoval(sources, zone, name, wish),
  );

  addServiceQueries(service);
}
