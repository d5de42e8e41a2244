/** The tree of nouns and verbs. A noun's file adds its own part and imports what is heavy only when a verb runs. */
import { Command } from 'commander';
import project from '../../package.json' with { type: 'json' };
import { addAwsCommands } from './setup/aws.ts';
import { addCompletionCommand } from './shell/completion.ts';
import { addContextCommands } from './setup/context.ts';
import { addDashboardCommand } from './servers/dashboard.ts';
import { addDeprecatedSpellings } from './deprecated.ts';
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
import { commandsOf } from './run.ts';
import { addSandboxCommands } from './sandbox/commands.ts';
import { addSecretCommands } from './service/secret.ts';
import { addServerCommands } from './servers/servers.ts';
import { addServiceCommands } from './service/commands.ts';
import { addSlackCommands } from './servers/slack.ts';
import { addScheduleCommands } from './etcd/schedule.ts';
import { addStartCommand } from './sandbox/start.ts';
import { addToolchainCommands } from './setup/toolchain.ts';
import { addWorkersCommands } from './servers/workers.ts';
import { addZoneCommands } from './zone/commands.ts';

const NOUNS = [
  addStartCommand,
  addInitCommand,
  addImageCommands,
  addZoneCommands,
  addEtcdCommands,
  addServiceCommands,
  addSecretCommands,
  addPkiCommands,
  addNodeCommands,
  addOpCommands,
  addSlackCommands,
  addScheduleCommands,
  addServerCommands,
  addWorkersCommands,
  addMigrateCommand,
  addMetricsCommands,
  addNotifyCommands,
  addAwsCommands,
  addDoctorCommand,
  addDashboardCommand,
  addContextCommands,
  addSandboxCommands,
  addToolchainCommands,
  addCompletionCommand,
  addHelpCommand,
];

export function buildProgram(): Command {
  const program = new Command('zonewright');
  program
    .description('Durable operations of self-managed Kubernetes zones on AWS')
    .version(project.version, '--version', 'print the version')
    .showHelpAfterError('(--help says more)');
  for (const add of NOUNS) add(program, buildProgram);
  addDeprecatedSpellings(program);
  for (const command of commandsOf(program)) settle(command);
  return program;
}

/** What holds for every command: machine-readable output, and errors that end in our exit codes. */
function settle(command: Command): void {
  command.exitOverride().helpCommand(false);
  command.option('--json', 'print one JSON document on stdout; progress goes to stderr');
}
