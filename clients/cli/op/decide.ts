/** `zonewright op decide`, `pause`, `resume`, `abort`: telling an operation what to do. */
import type { Command, CommandOptions } from 'commander';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { withTemporal } from '../../../connections/session.ts';
import type { Explanation } from '../../../domain/explain.ts';
import { hasEnded } from '../../../domain/operations/states.ts';
import { personName } from '../../../domain/text/people.ts';
import { moment } from '../../../domain/text/time.ts';
import { confirm } from '../../terminal/confirm.ts';
import { verb, type Output } from '../../terminal/output.ts';
import { reasonOption } from '../shared/operation-options.ts';

/** Choices that have a verb of their own. */
const SHORTHANDS = ['approve', 'reject', 'retry'] as const;

interface DecideOptions {
  readonly question?: string;
  readonly reason: string;
}

export function addDecideCommands(op: Command): void {
  withQuestion(op.command('decide').argument('<operation>').argument('<choice>'))
    .description('answer the question that an operation asks')
    .action(
      verb((output, id: string, choice: string, options: DecideOptions) =>
        decide(output, id, choice, options),
      ),
    );
  for (const choice of SHORTHANDS) addChoiceCommand(op, choice);
}

/** Adds `op <choice> <operation>`, short for `op decide <operation> <choice>`. */
export const addChoiceCommand = (op: Command, choice: string, settings: CommandOptions = {}): Command =>
  withQuestion(op.command(choice, settings).argument('<operation>'))
    .description(`decide ${choice}`)
    .action(verb((output, id: string, options: DecideOptions) => decide(output, id, choice, options)));

const withQuestion = (command: Command): Command =>
  command
    .option('--question <id>', 'the question that is answered; by default the open one')
    .addOption(reasonOption());

async function decide(output: Output, id: string, choice: string, options: DecideOptions): Promise<void> {
  const { controlOperation } = await import('../../operations/controls.ts');
  const { explainOperation } = await import('../../operations/explain.ts');
  await withTemporal(async ({ client }) => {
    const question =
      options.question ?? openQuestion((await explainOperation(client, id)).explanation, choice);
    const answer = await controlOperation(client, id, 'decide', { question, choice, reason: options.reason });
    output.result({ format: 'decision/1', operation: id, question, choice, answer }, answer);
  });
}

/** @throws {ClientError} when there is none, saying who has answered the last one */
function openQuestion({ operation, state, question, decisions }: Explanation, choice: string): string {
  if (question?.choices.includes(choice)) return question.id;
  if (question !== undefined) {
    throw new ClientError(
      EXIT.usage,
      `Cannot decide "${choice}" of "${operation}": it asks "${question.text}"`,
      {
        expectation: `one of ${question.choices.join(', ')}`,
      },
    );
  }
  const last = decisions.at(-1);
  const ended = hasEnded(state) ? `it has ended (${state})` : 'it asks nothing now';
  const by =
    last === undefined ? '' : `; ${personName(last)} decided "${last.choice}" at ${moment(last.at)} UTC`;
  throw new ClientError(EXIT.refused, `Cannot decide "${choice}" of "${operation}": ${ended}${by}`);
}

export function addControlCommand(op: Command, control: 'pause' | 'resume'): void {
  op.command(control)
    .argument('<operation>')
    .description(control === 'pause' ? 'hold it before its next step' : 'let it go on')
    .addOption(reasonOption())
    .action(verb((output, id: string, { reason }: { reason: string }) => send(output, id, control, reason)));
}

export function addAbortCommand(op: Command): void {
  op.command('abort')
    .argument('<operation>')
    .description('end it and undo what it did')
    .option('--yes', 'do not ask')
    .addOption(reasonOption())
    .action(
      verb(async (output, id: string, { reason, yes }: { reason: string; yes?: boolean }) => {
        await confirm(output, { question: `Abort "${id}" and undo what it did?`, yes });
        await send(output, id, 'abort', reason);
      }),
    );
}

async function send(
  output: Output,
  id: string,
  control: 'pause' | 'resume' | 'abort',
  reason: string,
): Promise<void> {
  const { controlOperation } = await import('../../operations/controls.ts');
  const answer = await withTemporal(({ client }) => controlOperation(client, id, control, { reason }));
  output.result({ format: 'control/1', operation: id, control, answer }, answer);
}
