/** The tree of nouns and verbs. A noun's file adds its own part and imports what is heavy only when a verb runs. */
import { Command } from 'commander';
import project from '../../package.json' with { type: 'json' };
import { addAwsCommands } from './aws.ts';
import { addCompletionCommand } from './completion.ts';
import { addContextCommands } from './context.ts';
import { addDashboardCommand } from './dashboard.ts';
import { addDeprecatedSpellings } from './deprecated.ts';
import { addDoctorCommand } from './doctor.ts';
import { addEtcdCommands } from './etcd.ts';
import { addHelpCommand } from './help.ts';
import { addImageCommands } from './image.ts';
import { addInitCommand } from './init.ts';
import { addMetricsCommands } from './metrics.ts';
import { addMigrateCommand } from './migrate.ts';
import { addNodeCommands } from './node.ts';
import { addNotifyCommands } from './notify.ts';
import { addOpCommands } from './op.ts';
import { addPkiCommands } from './pki.ts';
import { commandsOf } from './run.ts';
import { addSandboxCommands } from './sandbox.ts';
import { addSecretCommands } from './secret.ts';
import { addServerCommands } from './servers.ts';
import { addServiceCommands } from './service.ts';
import { addSlackCommands } from './slack.ts';
import { addScheduleCommands } from './schedule.ts';
import { addStartCommand } from './start.ts';
import { addToolchainCommands } from './toolchain.ts';
import { addWorkersCommands } from './workers.ts';
import { addZoneCommands } from './zone.ts';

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
