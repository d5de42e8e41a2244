/** `zonewright op`: look at operations, answer their questions, hold or end them. */
import type { Command } from 'commander';
import { withTemporal, type Session } from '../../../connections/session.ts';
import type { Explained } from '../../operations/explain.ts';
import { verb } from '../../terminal/output.ts';
import { addAbortCommand, addControlCommand, addDecideCommands } from './decide.ts';
import { addListCommands } from './list.ts';
import { addShowCommand } from './show.ts';
import { parseDuration } from '../shared/operation-options.ts';
import { startsOperation } from '../shared/operation-command.ts';

export function addOpCommands(program: Command): void {
  const op = program.command('op').description('operations: look, decide, pause, abort');
  addListCommands(op);
  addShowCommand(op);
  addExplainCommand(op);
  addDecideCommands(op);
  for (const control of ['pause', 'resume'] as const) addControlCommand(op, control);
  addAbortCommand(op);
  addCleanUpCommand(op);
}

const addCleanUpCommand = (op: Command): Command =>
  startsOperation(
    op
      .command('clean-up')
      .option('--remove', 'remove what is found, instead of only naming it')
      .option('--every <duration>', 'not now but at this interval, e.g. 24h: makes a schedule', parseDuration)
      .description('find what operations left that were terminated, and write the records that they owe'),
    async (sources, { remove = false }: { remove?: boolean }) =>
      (await import('../../requests/clean-up.ts')).prepareCleanUp(sources, remove),
  );

// `zonewright op explain`: why an operation waits.

function addExplainCommand(op: Command): void {
  op.command('explain')
    .argument('<run>', 'an operation, or one run of it')
    .description('why it waits, until when, what happens then and what you can do')
    .action(
      verb(async (output, id: string) => {
        const { explainText } = await import('../../terminal/explanation.ts');
        const explained = await withTemporal((session) => explain(session, id));
        output.result({ format: 'explanation/1', ...explained }, explainText(explained));
      }),
    );
}

/** What Temporal has forgotten is explained by its record. */
async function explain(session: Session, id: string): Promise<Explained> {
  const { explainOperation } = await import('../../operations/explain.ts');
  const { orRecord } = await import('../../operations/history.ts');
  const { explanationOfRecord } = await import('../../operations/records.ts');
  const found = await orRecord(session, id, explainOperation(session.client, id));
  if (!('workflowId' in found)) return found;
  return { explanation: explanationOfRecord(found), from: 'record', unpolled: [] };
}
