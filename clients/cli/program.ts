/** Builds the command tree. Command files import heavy modules only when a command runs, so that help loads quickly. */
import { Help, type Command } from 'commander';
import project from '../../package.json' with { type: 'json' };
import { addAwsCommands } from './setup/aws.ts';
import { addCompletionCommand } from './shell/completion.ts';
import { CliCommand } from './shared/command.ts';
import { addContextCommands } from './setup/context.ts';
import { addCodecCommands } from './servers/codec.ts';
import { addDashboardCommand } from './servers/dashboard.ts';
import { addDoctorCommand } from './setup/doctor.ts';
import { addEtcdCommands } from './etcd/commands.ts';
import { addHelpCommand } from './shell/help.ts';
import { addImageCommands } from './image/commands.ts';
import { addInitCommand } from './setup/init.ts';
import { addMetricsCommands } from './servers/metrics.ts';
import { addMigrateCommand } from './zone/migrate.ts';
import { addNodeCommands } from './node/commands.ts';
import { addNotifyCommands } from './servers/notify.ts';
import { addOpCommands } from './op/commands.ts';
import { addPkiCommands } from './service/pki.ts';
import { flattenCommands } from './run.ts';
import { addSandboxCommands } from './sandbox/commands.ts';
import { addSecretCommands } from './service/secret.ts';
import { addServeCommand } from './servers/serve.ts';
import { addServerCommands } from './servers/servers.ts';
import { addServiceCommands } from './service/commands.ts';
import { addSlackCommands } from './servers/slack.ts';
import { addScheduleCommands } from './etcd/schedule.ts';
import { addStartCommand } from './sandbox/start.ts';
import { addTemporalCommands } from './setup/temporal.ts';
import { addToolchainCommands } from './setup/toolchain.ts';
import { addValidateCommand } from './setup/validate.ts';
import { addWorkersCommands } from './servers/workers.ts';
import { addZoneCommands } from './zone/commands.ts';
import { addControlPlaneCommands } from './control-plane/commands.ts';

type AddCommands = (program: CliCommand, build: () => CliCommand) => void;

/** The top-level commands, under the headings and in the order of the help. */
const COMMAND_GROUPS: Readonly<Record<string, readonly AddCommands[]>> = {
  'Get started': [
    addStartCommand,
    addInitCommand,
    addControlPlaneCommands,
    addValidateCommand,
    addContextCommands,
    addAwsCommands,
    addDoctorCommand,
  ],
  'Manage zones': [addZoneCommands, addNodeCommands, addImageCommands, addEtcdCommands, addMigrateCommand],
  'Deploy services': [addServiceCommands, addSecretCommands, addPkiCommands],
  'Follow and control operations': [addOpCommands, addScheduleCommands, addDashboardCommand],
  'Run the servers': [
    addServeCommand,
    addServerCommands,
    addWorkersCommands,
    addTemporalCommands,
    addSlackCommands,
    addNotifyCommands,
    addMetricsCommands,
    addCodecCommands,
  ],
  'Test locally': [addSandboxCommands, addToolchainCommands],
  'Shell and help': [addCompletionCommand, addHelpCommand],
};

const DESCRIPTION = [
  'Operate self-managed Kubernetes clusters on AWS with Temporal workflows.',
  'A zone is one Kubernetes cluster with its own VPC, DNS domain and machines.',
  'Directors are its control-plane nodes, and borders are its edge nodes.',
].join('\n');

export function buildProgram(): CliCommand {
  const program = new CliCommand('zonewright');
  program
    .description(DESCRIPTION)
    .version(project.version, '--version', 'print the version')
    .showHelpAfterError('(use --help for usage)')
    // Every command has options, so "[options]" in a list of commands would only take up space.
    .configureHelp({
      subcommandTerm: (command) => new Help().subcommandTerm(command).replace(' [options]', ''),
    })
    .example('start', 'Run the demo in a local sandbox')
    .example('zone create zone.yaml', 'Create a zone')
    .example('help service roll', 'Show the help of a command');
  for (const [heading, group] of Object.entries(COMMAND_GROUPS)) {
    program.commandsGroup(`${heading}:`);
    for (const add of group) add(program, buildProgram);
  }
  for (const command of flattenCommands(program)) applyCommonSettings(command);
  return program;
}

/** Adds `--json`, and makes commander throw instead of exit, so that `runCommand` chooses the exit code. */
function applyCommonSettings(command: Command): void {
  command.exitOverride().helpCommand(false);
  command.option('--json', 'print one JSON document on stdout; progress goes to stderr');
}
