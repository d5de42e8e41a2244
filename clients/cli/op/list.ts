/** `zonewright op list` and `op export`: list running and finished operations. */
import { InvalidArgumentError, Option } from 'commander';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { ClientError } from '../../../connections/errors.ts';
import { withTemporal, type TemporalSession } from '../../../connections/session.ts';
import { blockedOperationsLink } from '../../../connections/temporal-ui.ts';
import { OPEN_STATES, OUTCOMES } from '../../../domain/operations/states.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import { printableJson } from '../../../domain/text/printable.ts';
import { parsePositiveDurationMs } from '../../../planning/input/duration.ts';
import type { OperationFilter, OperationSummary } from '../../../planning/runs/operations.ts';
import { toSingleLineCell, cutToColumns } from '../../../planning/text/columns.ts';
import { integerParser } from '../shared/numbers.ts';
import { operationDisplayId, operationDurationText } from './show.ts';

export function addOpListCommands(op: CliCommand): void {
  withFilter(op.command('list'))
    .description('list open operations; --all, --outcome, --since and --until include finished ones')
    .example('op list --state blocked', 'Find blocked operations')
    .example('op list --zone zone03 --outcome failed --since 7d', "List last week's failures in one zone")
    .option('--all', 'include finished operations')
    .addOption(
      new Option('--state <state>', 'only open operations in this state')
        .choices(OPEN_STATES)
        .conflicts('outcome'),
    )
    .option(
      '--limit <count>',
      'maximum number of operations',
      integerParser(1, undefined, 'a whole number above 0'),
      50,
    )
    .action(
      commandAction(async (output, filter: OperationFilter) => {
        await checkZoneName(output, filter.zone);
        const operations = await withTemporal((session) => list(session, output, filter));
        const documents = operations.map(({ said: _explanation, ...one }) => one);
        const rows = operations.map(rowOf);
        output.result(
          { format: 'operations/1', operations: documents },
          rows.length > 0 ? formatTable(HEAD, rows) : emptyListText(filter),
        );
      }),
    );

  withFilter(op.command('export'))
    .description('export operations with their input, decisions, steps and outcome as JSON lines')
    .example('op export --zone zone03 --since 30d')
    .action(
      commandAction(async (output, filter: OperationFilter) => {
        await checkZoneName(output, filter.zone);
        await checkOperationType(filter.type);
        const { exportOperations } = await import('../../runs/history.ts');
        const all = { ...filter, all: true, limit: Infinity };
        await withTemporal((session) =>
          exportOperations(session, all, (one) => void process.stdout.write(`${printableJson(one)}\n`)),
        );
      }),
    );
}

const withFilter = (command: CliCommand): CliCommand =>
  command
    .option('--zone <zone>', 'only operations on this zone or attached cluster')
    .option('--type <type>', 'only operations of this type, e.g. CreateZone')
    .option('--actor <actor>', 'only operations started by this user or schedule')
    .addOption(new Option('--outcome <outcome>', 'only operations with this outcome').choices(OUTCOMES))
    .option(
      '--since <time>',
      'only operations that were running at or after this time, e.g. 2h, 7d, 2026-11-22 or 2026-11-22T17:30Z',
      parsePastTime,
    )
    .option('--until <time>', 'only operations started at or before this time', parsePastTime);

const emptyListText = ({ all, outcome, since, until }: OperationFilter): string =>
  all === true || (outcome ?? since ?? until) !== undefined
    ? 'No operations'
    : 'No open operations; use --all to include finished ones';

const HEAD = [
  'id',
  'type',
  'zone',
  'state',
  'actor',
  'approver',
  'verified',
  'started (UTC)',
  'took',
  'status',
  'reason',
];

const rowOf = (one: OperationSummary): string[] => [
  operationDisplayId(one),
  one.type,
  one.zone ?? '',
  one.state,
  one.actor ?? '',
  one.approvedBy?.actor ?? '',
  verifiedText(one),
  one.startedAt.slice(0, 19),
  operationDurationText(one),
  cutToColumns(toSingleLineCell(one.headline ?? ''), 70),
  cutToColumns(toSingleLineCell(one.reason ?? ''), 70),
];

/** A column of its own, because an unverified actor can have any name, including one that imitates a mark. */
function verifiedText({ verified = false, approvedBy }: OperationSummary): string {
  if (verified === (approvedBy?.verified ?? verified)) return verified ? 'yes' : 'no';
  return verified ? 'actor' : 'approver';
}

async function list(
  session: TemporalSession,
  output: Output,
  filter: OperationFilter,
): Promise<OperationSummary[]> {
  await checkOperationType(filter.type);
  const { listOperations } = await import('../../../planning/runs/operations.ts');
  const known = await listOperations(session.client, filter);
  await warnOfUnservedVersions(session, output);
  const { all, state, outcome, since, until, limit } = filter;
  const link = blockedOperationsLink(session.context);
  if (link !== undefined && (state === 'blocked' || known.some((one) => one.state === 'blocked')))
    output.progress(`Blocked operations in the Temporal UI: ${link}`);
  const isPast = all === true || outcome !== undefined || since !== undefined || until !== undefined;
  if (!isPast || state !== undefined) return known;
  const { listArchivedOperations } = await import('../../runs/history.ts');
  const archived = await listArchivedOperations(session, filter, known).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error;
    output.progress(`Cannot read older operations from the zone store: ${error.message}`);
    return [];
  });
  return [...known, ...archived].toSorted((a, b) => b.startedAt.localeCompare(a.startedAt)).slice(0, limit);
}

async function warnOfUnservedVersions({ client }: TemporalSession, output: Output): Promise<void> {
  const { missingWorkerAdvice, versionsWithoutWorkers } = await import('../../../connections/pollers.ts');
  for (const one of await versionsWithoutWorkers(client, TASK_QUEUES.workflows))
    output.progress(
      `warning: no Temporal worker runs version ${one.version}, so ${missingWorkerAdvice(one)}`,
    );
}

/** Refuses a misspelled zone name, because an empty list would hide the typo. Any other word only gets a warning. */
async function checkZoneName(output: Output, zone: string | undefined): Promise<void> {
  if (zone === undefined) return;
  const { zoneNameSchema } = await import('../../../domain/zone/spec/zone-names.ts');
  const [issue] = zoneNameSchema.safeParse(zone).error?.issues ?? [];
  if (issue === undefined) return;
  if (issue.message.includes('did you mean'))
    throw new ClientError('usage', `Cannot list operations of zone "${zone}"`, {
      expectation: issue.message,
    });
  if (!(await hasOperations(zone)))
    output.progress(
      `warning: no zone can be called "${zone}", and no attached cluster of that name has a recent operation`,
    );
}

/** Recognizes an attached cluster by its operations, because listing must work without the zone store. */
async function hasOperations(zone: string): Promise<boolean> {
  const { listOperations } = await import('../../../planning/runs/operations.ts');
  const found = await withTemporal(({ client }) => listOperations(client, { zone, all: true, limit: 1 }));
  return found.length > 0;
}

/** @throws {ClientError} if the type is unknown, because an empty list would hide the typo */
async function checkOperationType(type: string | undefined): Promise<void> {
  if (type === undefined) return;
  const { operations } = await import('../../../domain/operations.ts');
  if (Object.hasOwn(operations, type)) return;
  const { nearestWord } = await import('../../../domain/text/spelling.ts');
  const types = Object.keys(operations);
  const nearest = nearestWord(type, types);
  throw new ClientError('usage', `Cannot list operations of type "${type}"`, {
    expectation: nearest === undefined ? `one of ${types.join(', ')}` : `did you mean "${nearest}"?`,
  });
}

/** Parses a duration before now, or a date. The default time zone is UTC, as in all output. */
function parsePastTime(text: string): Date {
  const ago = parsePositiveDurationMs(text);
  if (ago !== undefined) return new Date(Date.now() - ago);
  const hasTime = /T\d\d:\d\d/.test(text);
  const at = new Date(hasTime && !/(Z|[+-]\d\d:?\d\d)$/.test(text) ? `${text}Z` : text);
  if (/^\d{4}-\d\d-\d\d/.test(text) && !Number.isNaN(at.getTime())) return at;
  throw new InvalidArgumentError('Expected a duration, e.g. 2h or 7d, or a date, e.g. 2026-11-22T17:30Z.');
}
