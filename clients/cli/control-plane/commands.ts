/** `zonewright control-plane`: installs and operates the control plane on an EC2 instance of its own. */
import { CONTROL_PLANE_MACHINE } from '../../../domain/control-plane/machine.ts';
import { commandAction } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import type * as actions from './actions.ts';
import { Option } from 'commander';

const FILES = 'a folder of files for the servers, such as notify.yaml and serve.env';

export function addControlPlaneCommands(program: CliCommand): void {
  const group = program.command('control-plane').description('install and operate the control plane on AWS');
  const command = (name: keyof typeof actions, description: string): CliCommand =>
    group
      .command(name)
      .description(description)
      .example(`control-plane ${name}`)
      .action(
        commandAction(async (output, options: object) =>
          (await import('./actions.ts'))[name](output, options),
        ),
      );
  const change = (name: keyof typeof actions, description: string): CliCommand =>
    command(name, description)
      .option('--plan', 'show the plan, and change nothing')
      .option('--yes', 'do not ask for confirmation');

  change('up', 'set up the account and install the control plane, or bring back a lost one')
    .option(
      '--instance-type <type>',
      `an x86_64 instance type (default: the last one, or ${CONTROL_PLANE_MACHINE.instanceType})`,
    )
    .option('--availability-zone <name>', 'where to run it (default: where its data volume is, or any)')
    .option('--files <folder>', FILES)
    .option('--restore-database', "replace Temporal's database with its last copy in the bucket")
    .option('--take-over', 'adopt the zones of a control plane that you have stopped for good');
  command('status', 'check the control plane; exits with 3 if it is not healthy');
  command(
    'logs',
    "print the latest lines of the servers' log, and the console of a machine that does not report",
  );
  command('context', 'print the settings with which the control plane runs');
  change('update', 'give the control plane your context, and go back if that is not healthy')
    .option('--files <folder>', `${FILES} (default: the present files)`)
    .option(
      '--temporal <file>',
      'move to the Temporal cluster or Temporal Cloud in the "temporal" section of this file, or renew its credentials',
    )
    .addOption(
      new Option('--new-database', 'move to an embedded Temporal with an empty database').conflicts(
        'temporal',
      ),
    )
    .option('--abandon', 'move even if the present Temporal does not work; its open operations are lost')
    .example('control-plane update --temporal temporal.yaml');
  change(
    'slack',
    'run the Slack bot on the control plane; asks for its tokens, or reads SLACK_BOT_TOKEN and SLACK_APP_TOKEN',
  )
    .option(
      '--channel <id>',
      "the channel for the bot's messages, by its id or link (default: the present one)",
    )
    .option(
      '--users <id...>',
      'the Slack users and user groups who may use the bot (default: the present ones)',
    )
    .addOption(
      new Option('--policy <file>', 'a policy file, for finer permissions').conflicts(['channel', 'users']),
    )
    .addOption(new Option('--off', 'stop the bot').conflicts(['channel', 'users', 'policy']))
    .example('control-plane slack --channel C012AB3CD --users U012AB3CD');
  change('upgrade', 'run this version on the control plane, and go back if that is not healthy')
    .option('--instance-type <type>', 'an x86_64 instance type (default: the present one)')
    .option('--security-updates', "bake the image again with the distribution's security updates");
  change('down', 'delete the control plane, and list what remains in the account');
}
