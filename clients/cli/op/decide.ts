/** `zonewright op decide`, `pause`, `resume` and `abort`: commands that control a running operation. */
import type { CliCommand } from '../shared/command.ts';
import { withTemporal } from '../../../connections/session.ts';
import { confirm } from '../../terminal/confirm.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { reasonOption } from '../shared/operation-options.ts';

/** Answers to an operation's question that have their own command, such as `op approve`. */
const SHORTHANDS = ['approve', 'reject', 'retry'] as const;

interface DecideOptions {
  readonly question?: string;
  readonly reason: string;
}

export function addOperationDecisionCommands(op: CliCommand): void {
  withQuestion(
    op
      .command('decide')
      .argument('<operation>', 'operation id')
      .argument('<choice>', 'one of the choices that "op explain" lists'),
  )
    .description("answer an operation's open question")
    .example('op decide roll-zone03-web roll-back --reason "bad image"')
    .action(
      commandAction((output, id: string, choice: string, options: DecideOptions) =>
        decide(output, id, choice, options),
      ),
    );
  for (const choice of SHORTHANDS) addDecisionShortcutCommand(op, choice);
}

/** Adds `op <choice> <operation>`, short for `op decide <operation> <choice>`. */
const addDecisionShortcutCommand = (op: CliCommand, choice: string): CliCommand =>
  withQuestion(op.command(choice).argument('<operation>', 'operation id'))
    .description(`answer an operation's open question with "${choice}"`)
    .example(`op ${choice} roll-zone03-web`)
    .action(
      commandAction((output, id: string, options: DecideOptions) => decide(output, id, choice, options)),
    );

const withQuestion = (command: CliCommand): CliCommand =>
  command
    .option('--question <id>', 'id of the question to answer (default: the open question)')
    .addOption(reasonOption());

async function decide(output: Output, id: string, choice: string, options: DecideOptions): Promise<void> {
  const { OperationHandle } = await import('../../library/operation-handle.ts');
  const { question, reply: answer } = await withTemporal((session) =>
    new OperationHandle(session, id).answer(choice, {
      question: options.question,
      reason: options.reason,
    }),
  );
  output.result({ format: 'decision/1', operation: id, question, choice, answer }, answer);
}

export function addPauseOrResumeCommand(op: CliCommand, control: 'pause' | 'resume'): void {
  op.command(control)
    .argument('<operation>', 'operation id')
    .description(
      control === 'pause' ? 'pause an operation before its next step' : 'resume a paused operation',
    )
    .example(`op ${control} roll-zone03-web`)
    .addOption(reasonOption())
    .action(
      commandAction((output, id: string, { reason }: { reason: string }) =>
        send(output, id, control, reason),
      ),
    );
}

export function addAbortCommand(op: CliCommand): void {
  op.command('abort')
    .argument('<operation>', 'operation id')
    .description('stop an operation and undo its changes')
    .example('op abort roll-zone03-web --reason "wrong version"')
    .option('--terminate', 'end an operation that has no Temporal worker left, and undo nothing')
    .option('--yes', 'do not ask for confirmation')
    .addOption(reasonOption())
    .action(commandAction(abort));
}

interface AbortOptions {
  readonly reason: string;
  readonly terminate?: boolean;
  readonly yes?: boolean;
}

async function abort(output: Output, id: string, { reason, terminate, yes }: AbortOptions): Promise<void> {
  if (!terminate) {
    await confirm(output, { question: `Abort "${id}" and undo its changes?`, yes });
    return send(output, id, 'abort', reason);
  }
  await confirm(output, { question: `Terminate "${id}" without undoing its changes?`, yes });
  const { terminateStrandedOperation } = await import('../../runs/controls.ts');
  const answer = await withTemporal(({ client }) => terminateStrandedOperation(client, id, reason));
  output.result({ format: 'control/1', operation: id, control: 'abort', answer }, answer);
}

async function send(
  output: Output,
  id: string,
  control: 'pause' | 'resume' | 'abort',
  reason: string,
): Promise<void> {
  const { OperationHandle } = await import('../../library/operation-handle.ts');
  const answer = await withTemporal((session) => new OperationHandle(session, id)[control]({ reason }));
  output.result({ format: 'control/1', operation: id, control, answer }, answer);
}
