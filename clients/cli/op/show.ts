/** `zonewright op show`: how far an operation is. */
import { Option, type Command } from 'commander';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { withTemporal, type Session } from '../../../connections/session.ts';
import type { StepView } from '../../../domain/explain.ts';
import { printableMessage } from '../../../domain/text/printable.ts';
import type { OperationSummary } from '../../operations/operations.ts';
import type { OperationRecord } from '../../operations/records.ts';
import { conclude } from '../../terminal/conclude.ts';
import { duration, verb, type Output } from '../../terminal/output.ts';
import { drawTree, PLAIN } from '../../terminal/progress-tree.ts';
import { withFollowOptions } from '../shared/operation-options.ts';
import type { TimelineForm } from './timeline.ts';

export function addShowCommand(op: Command): void {
  withFollowOptions(op.command('show').argument('<run>', 'an operation, or one run of it'))
    .option('--follow', 'follow it until it ends; so does --wait')
    .addOption(
      new Option('--timeline [form]', 'a picture of it instead: svg, or a page of its own')
        .choices(['svg', 'html'])
        .preset('svg')
        .conflicts(['follow', 'wait']),
    )
    .description('steps of an operation, or of one run of it, with times')
    .action(
      verb(async (output, id: string, options: ShowOptions) => {
        const { timeline } = options;
        const shown =
          timeline === undefined ? output : (await import('./timeline.ts')).asTimeline(output, timeline);
        return withTemporal((session) => show(session, shown, id, options));
      }),
    );
}

interface ShowOptions {
  readonly follow?: boolean;
  readonly wait?: number;
  readonly timeline?: TimelineForm;
}

async function show(session: Session, output: Output, name: string, options: ShowOptions): Promise<ExitCode> {
  const { describeOperation } = await import('../../operations/operations.ts');
  const { orRecord } = await import('../../operations/history.ts');
  const { client } = session;
  const operation = await orRecord(session, name, describeOperation(client, name));
  if ('workflowId' in operation) return showRecord(output, operation);
  if (options.follow === true || options.wait !== undefined) {
    const { follow } = await import('../../terminal/follow.ts');
    const { resultText } = await import('../../terminal/explanation.ts');
    const { id, endedAt } = operation;
    // An open one may go on as a new run.
    const runId = endedAt === undefined ? undefined : operation.runId;
    const outcome = await follow<unknown>(session, client.workflow.getHandle(id, runId), {
      ...options,
      runId,
    });
    return conclude(output, outcome, options, resultText);
  }
  return showKnown(session, output, operation);
}

async function showKnown(session: Session, output: Output, { said: _said, ...operation }: OperationSummary) {
  return operation.endedAt === undefined
    ? showOpen(session, output, operation)
    : showEnded(session, output, operation);
}

async function showOpen({ client }: Session, output: Output, operation: OperationSummary) {
  const { lookAgain } = await import('../../operations/explain.ts');
  const { startedLine } = await import('../../terminal/explanation.ts');
  const { unpolledLine, waitLines } = await import('../../terminal/screen.ts');
  const { id, runId } = operation;
  const { progress, explanation, unpolled } = await lookAgain(client, id, undefined, runId);
  const silent = 'No worker answers; "zonewright op explain" says what it said last';
  const lines = progress === undefined ? [silent] : tree(progress.steps, output);
  if (explanation !== undefined) {
    lines.unshift(startedLine(explanation));
    lines.push(...waitLines(explanation, 'once'));
  }
  lines.push(...unpolled.map(unpolledLine));
  output.result(
    {
      format: 'operation/1',
      operation,
      steps: progress?.steps ?? [],
      ...(explanation === undefined ? {} : { explanation }),
    },
    [headline(operation), ...lines].join('\n'),
  );
  return EXIT.done;
}

async function showEnded(session: Session, output: Output, operation: OperationSummary) {
  const { explainOperation, lastProgressOf } = await import('../../operations/explain.ts');
  const { recordOf } = await import('../../operations/history.ts');
  const { decisionLines, resultText, startedLine } = await import('../../terminal/explanation.ts');
  const { id, runId } = operation;
  const [progress, { explanation, result }] = await Promise.all([
    lastProgressOf(session.client, id, runId),
    explainOperation(session.client, id, runId),
  ]);
  const found = progress === undefined ? await recordOf(session, operation.operation) : undefined;
  const record = found instanceof Error ? undefined : found;
  const steps = progress?.steps ?? record?.steps;
  const silent = `No worker answers, and ${found instanceof Error ? `its record cannot be read: ${found.message}` : 'it has left no record'}`;
  const { state, headline: error, decisions } = explanation;
  const failed = state === 'done' ? {} : { error: { message: error } };
  const lines = steps === undefined ? [silent] : tree(steps, output);
  const ending = state === 'done' ? resultText(result) : `error: ${printableMessage(error)}`;
  const end = [record === undefined ? '' : UNANSWERED, ending].filter((line) => line !== '');
  output.result(
    {
      format: 'operation/1',
      operation,
      steps: steps ?? [],
      decisions,
      ...(record === undefined ? {} : { record }),
      ...failed,
      ...(result === undefined ? {} : { result }),
    },
    [headline(operation), startedLine(explanation), ...lines, ...decisionLines(explanation), ...end].join(
      '\n',
    ),
  );
  return EXIT.done;
}

/** An open one by its short id; of those that have ended several may have had that. */
export const nameOf = ({ id, operation, endedAt }: OperationSummary): string =>
  endedAt === undefined ? id : operation;

const headline = (one: OperationSummary): string => `${nameOf(one)}  ${one.type}  ${one.state}  ${took(one)}`;
const tree = (steps: readonly StepView[], { width }: Output): string[] =>
  drawTree(steps, { colors: PLAIN, now: Date.now(), maxLines: Infinity, width });

const FORGOTTEN = 'from its record: Temporal does not know it any more';
const UNANSWERED = 'from its record: no worker answers';

async function showRecord(output: Output, record: OperationRecord): Promise<ExitCode> {
  const { explanationOfRecord, summaryOfRecord } = await import('../../operations/records.ts');
  const { decisionLines, startedLine } = await import('../../terminal/explanation.ts');
  const operation = summaryOfRecord(record);
  const said = explanationOfRecord(record);
  const lines = [
    headline(operation),
    startedLine(said),
    ...tree(record.steps, output),
    ...decisionLines(said),
    FORGOTTEN,
  ];
  if (record.error !== undefined) lines.push(`error: ${printableMessage(record.error)}`);
  output.result({ format: 'operation/1', operation, steps: record.steps, record }, lines.join('\n'));
  return EXIT.done;
}

/** How long it took, or has taken so far. */
export const took = ({ startedAt, endedAt }: OperationSummary): string =>
  duration((endedAt === undefined ? Date.now() : Date.parse(endedAt)) - Date.parse(startedAt));
