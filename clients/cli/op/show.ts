/** `zonewright op show`: prints an operation's steps and progress. */
import { Option } from 'commander';
import { formatDuration } from '../../../domain/durations.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { withTemporal, type TemporalSession } from '../../../connections/session.ts';
import type { StepView } from '../../../domain/explain.ts';
import { printableMessage } from '../../../domain/text/printable.ts';
import type { OperationSummary } from '../../../planning/runs/operations.ts';
import type { OperationRecord } from '../../runs/records.ts';
import { reportOutcome } from '../../terminal/conclude.ts';
import { drawStepTree, NO_COLORS } from '../../terminal/progress-tree.ts';
import { withFollowOptions } from '../shared/operation-options.ts';
import type { TimelineFormat } from './timeline.ts';

export function addOpShowCommand(op: CliCommand): void {
  withFollowOptions(
    op
      .command('show')
      .argument('<run>', 'operation id, optionally with a suffix that selects one Temporal run'),
  )
    .option('--follow', 'follow the operation until it ends (implied by --wait)')
    .addOption(
      new Option('--timeline [form]', 'print a timeline as an SVG image or an HTML page')
        .choices(['svg', 'html'])
        .preset('svg')
        .conflicts(['follow', 'wait']),
    )
    .description("show an operation's steps and their durations")
    .example('op show roll-zone03-web --follow')
    .action(
      commandAction(async (output, id: string, options: ShowOptions) => {
        const { timeline } = options;
        const shown =
          timeline === undefined
            ? output
            : (await import('./timeline.ts')).withTimelineOutput(output, timeline);
        return withTemporal((session) => show(session, shown, id, options));
      }),
    );
}

interface ShowOptions {
  readonly follow?: boolean;
  readonly wait?: number;
  readonly timeline?: TimelineFormat;
}

async function show(
  session: TemporalSession,
  output: Output,
  name: string,
  options: ShowOptions,
): Promise<ExitCode> {
  const { describeOperation } = await import('../../../planning/runs/operations.ts');
  const { withStoredOperationFallback } = await import('../../runs/history.ts');
  const { client } = session;
  const operation = await withStoredOperationFallback(session, name, describeOperation(client, name));
  if ('workflowId' in operation) return showRecord(output, operation);
  if (options.follow === true || options.wait !== undefined) {
    const { OperationHandle } = await import('../../library/operation-handle.ts');
    const { followOperation } = await import('../shared/follow.ts');
    const { formatOperationResult } = await import('../../terminal/explanation.ts');
    const outcome = await followOperation(new OperationHandle(session, operation.operation), options);
    return reportOutcome(output, outcome, options, formatOperationResult);
  }
  return showKnown(session, output, operation);
}

async function showKnown(
  session: TemporalSession,
  output: Output,
  { said: _explanation, ...operation }: OperationSummary,
) {
  return operation.endedAt === undefined
    ? showOpen(session, output, operation)
    : showEnded(session, output, operation);
}

async function showOpen({ client }: TemporalSession, output: Output, operation: OperationSummary) {
  const { pollOperation } = await import('../../runs/explain.ts');
  const { formatStartedBy } = await import('../../terminal/explanation.ts');
  const { formatOperationWaitLines } = await import('../../terminal/screen.ts');
  const { formatUnpolledQueueWarning } = await import('../../../domain/operations/notices.ts');
  const { id, runId } = operation;
  const { progress, explanation, unpolled } = await pollOperation(client, id, undefined, runId);
  const noWorker = 'No Temporal worker is responding; "zonewright op explain" shows the last reported status';
  const lines = progress === undefined ? [noWorker] : tree(progress.steps, output);
  if (explanation !== undefined) {
    lines.unshift(formatStartedBy(explanation));
    lines.push(...formatOperationWaitLines(explanation));
  }
  lines.push(...unpolled.map(formatUnpolledQueueWarning));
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

async function showEnded(session: TemporalSession, output: Output, operation: OperationSummary) {
  const { explainOperation, queryFinalProgress } = await import('../../runs/explain.ts');
  const { tryReadOperationRecord } = await import('../../runs/history.ts');
  const { answeredQuestionLines, formatOperationResult, formatStartedBy } =
    await import('../../terminal/explanation.ts');
  const { id, runId } = operation;
  const [progress, { explanation, result }] = await Promise.all([
    queryFinalProgress(session.client, id, runId),
    explainOperation(session.client, id, runId),
  ]);
  const found =
    progress === undefined ? await tryReadOperationRecord(session, operation.operation) : undefined;
  const record = found instanceof Error ? undefined : found;
  const steps = progress?.steps ?? record?.steps;
  const noWorker = `No Temporal worker is responding, and ${found instanceof Error ? `the operation's record cannot be read: ${found.message}` : 'the operation has no record in the zone store'}`;
  const { state, headline: error, decisions } = explanation;
  const failed = state === 'done' ? {} : { error: { message: error } };
  const lines = steps === undefined ? [noWorker] : tree(steps, output);
  const ending = state === 'done' ? formatOperationResult(result) : `error: ${printableMessage(error)}`;
  const end = [record === undefined ? '' : NO_WORKER, ending].filter((line) => line !== '');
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
    [
      headline(operation),
      formatStartedBy(explanation),
      ...lines,
      ...answeredQuestionLines(explanation),
      ...end,
    ].join('\n'),
  );
  return EXIT.done;
}

/** Returns the id to print: the workflow id, plus a run suffix if the operation has ended, since ids are reused. */
export const operationDisplayId = ({ id, operation, endedAt }: OperationSummary): string =>
  endedAt === undefined ? id : operation;

const headline = (one: OperationSummary): string =>
  `${operationDisplayId(one)}  ${one.type}  ${one.state}  ${operationDurationText(one)}`;
const tree = (steps: readonly StepView[], { width }: Output): string[] =>
  drawStepTree(steps, { colors: NO_COLORS, now: Date.now(), maxLines: Infinity, width });

const HISTORY_EXPIRED = 'read from the zone store: Temporal no longer has this operation';
const NO_WORKER = 'read from the zone store: no Temporal worker is responding';

async function showRecord(output: Output, record: OperationRecord): Promise<ExitCode> {
  const { operationStatusFromRecord, operationSummaryFromRecord } = await import('../../runs/records.ts');
  const { answeredQuestionLines, formatStartedBy } = await import('../../terminal/explanation.ts');
  const operation = operationSummaryFromRecord(record);
  const explanation = operationStatusFromRecord(record);
  const lines = [
    headline(operation),
    formatStartedBy(explanation),
    ...tree(record.steps, output),
    ...answeredQuestionLines(explanation),
    HISTORY_EXPIRED,
  ];
  if (record.error !== undefined) lines.push(`error: ${printableMessage(record.error)}`);
  output.result({ format: 'operation/1', operation, steps: record.steps, record }, lines.join('\n'));
  return EXIT.done;
}

/** The operation's duration, or its elapsed time if it is still open. */
export const operationDurationText = ({ startedAt, endedAt }: OperationSummary): string =>
  formatDuration((endedAt === undefined ? Date.now() : Date.parse(endedAt)) - Date.parse(startedAt));
