/** `zonewright op`: inspects and controls operations. This file holds the group, `op clean-up` and `op explain`. */
import type { CliCommand } from '../shared/command.ts';
import { withTemporal } from '../../../connections/session.ts';
import { commandAction } from '../../terminal/output.ts';
import { addAbortCommand, addPauseOrResumeCommand, addOperationDecisionCommands } from './decide.ts';
import { addOpListCommands } from './list.ts';
import { addOpShowCommand } from './show.ts';
import { parseDuration } from '../shared/operation-options.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';

export function addOpCommands(program: CliCommand): void {
  const op = program.command('op').description('inspect, approve, pause and abort operations');
  addOpListCommands(op);
  addOpShowCommand(op);
  addExplainCommand(op);
  addOperationDecisionCommands(op);
  for (const control of ['pause', 'resume'] as const) addPauseOrResumeCommand(op, control);
  addAbortCommand(op);
  addCleanUpCommand(op);
}

const addCleanUpCommand = (op: CliCommand): CliCommand =>
  setStartOperationAction(
    'CleanUp',
    op
      .command('clean-up')
      .option('--remove', 'delete the leftover resources (default: only list them)')
      .option('--zones', 'also find half-done work in the zones; with --remove, show the plans that end it')
      .option(
        '--every <duration>',
        'create or update a schedule with this interval instead of running now',
        parseDuration,
      )
      .description(
        'find resources left by terminated operations, and write missing operation records to the zone store',
      )
      .example('op clean-up', 'List the leftovers')
      .example(
        'op clean-up --remove --zones',
        'Also undo half-done joins, drains and rolls, and destroy half-created zones',
      )
      .example('op clean-up --remove --every 24h', 'Delete leftovers once a day'),
  );

function addExplainCommand(op: CliCommand): void {
  op.command('explain')
    .argument('<run>', 'operation id, optionally with a suffix that selects one Temporal run')
    .description('explain what an operation is waiting for, its deadline, and what you can do')
    .example('op explain roll-zone03-web')
    .action(
      commandAction(async (output, id: string) => {
        const { formatExplainOutput } = await import('../../terminal/explanation.ts');
        const { OperationHandle } = await import('../../library/operation-handle.ts');
        const explained = await withTemporal((session) => new OperationHandle(session, id).explain());
        output.result({ format: 'explanation/1', ...explained }, formatExplainOutput(explained));
      }),
    );
}
