/** `zonewright op list` and `op export`: what is at work, and what has been. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { withTemporal, type Session } from '../../../connections/session.ts';
import { OPEN_STATES, OUTCOMES } from '../../../domain/operations/states.ts';
import { QUEUES } from '../../../domain/queues.ts';
import { printableJson } from '../../../domain/text/printable.ts';
import { durationMs } from '../../duration.ts';
import type { OperationFilter, OperationSummary } from '../../operations/operations.ts';
import { cellText, cutToColumns } from '../../terminal/columns.ts';
import { table, verb, type Output } from '../../terminal/output.ts';
import { whole } from '../shared/numbers.ts';
import { nameOf, took } from './show.ts';

export function addListCommands(op: Command): void {
  withFilter(op.command('list'))
    .description('operations that are open; those that have ended with --all, --outcome, --since or --until')
    .option('--all', 'also those that have ended')
    .addOption(
      new Option('--state <state>', 'open ones in this state only').choices(OPEN_STATES).conflicts('outcome'),
    )
    .option('--limit <count>', 'at most so many', whole(1, undefined, 'a whole number above 0'), 50)
    .action(
      verb(async (output, filter: OperationFilter) => {
        await mustBeZone(filter.zone);
        const operations = await withTemporal((session) => list(session, output, filter));
        const documents = operations.map(({ said: _said, ...one }) => one);
        const rows = operations.map(rowOf);
        output.result(
          { format: 'operations/1', operations: documents },
          rows.length > 0 ? table(HEAD, rows) : none(filter),
        );
      }),
    );

  withFilter(op.command('export'))
    .description('every operation with its record (input, decisions, steps, outcome), as JSON lines')
    .action(
      verb(async (_output, filter: OperationFilter) => {
        await mustBeZone(filter.zone);
        await mustBeType(filter.type);
        const { exportOperations } = await import('../../operations/history.ts');
        const all = { ...filter, all: true, limit: Infinity };
        await withTemporal((session) =>
          exportOperations(session, all, (one) => void process.stdout.write(`${printableJson(one)}\n`)),
        );
      }),
    );
}

const withFilter = (command: Command): Command =>
  command
    .option('--zone <zone>', 'of this zone only')
    .option('--type <type>', 'of this type only, e.g. CreateZone')
    .option('--actor <actor>', 'started by this person or schedule only')
    .addOption(new Option('--outcome <outcome>', 'only those that have ended so').choices(OUTCOMES))
    .option('--since <time>', 'at work then or later: 2h, 7d, 2026-11-22, 2026-11-22T17:30Z', pastMoment)
    .option('--until <time>', 'begun by then', pastMoment);

const none = ({ all, outcome, since, until }: OperationFilter): string =>
  all === true || (outcome ?? since ?? until) !== undefined
    ? 'No operation'
    : 'No operation is open; --all lists those that have ended, too';

const HEAD = ['id', 'type', 'zone', 'state', 'actor', 'started (UTC)', 'took', 'says'];

const rowOf = (one: OperationSummary): string[] => [
  nameOf(one),
  one.type,
  one.zone ?? '',
  one.state,
  one.actor ?? '',
  one.startedAt.slice(0, 19),
  took(one),
  cutToColumns(cellText(one.headline ?? ''), 70),
];

async function list(session: Session, output: Output, filter: OperationFilter): Promise<OperationSummary[]> {
  await mustBeType(filter.type);
  const { listOperations } = await import('../../operations/operations.ts');
  const known = await listOperations(session.client, filter);
  await warnOfUnservedVersions(session, output);
  const { all, state, outcome, since, until, limit } = filter;
  const isPast = all === true || outcome !== undefined || since !== undefined || until !== undefined;
  if (!isPast || state !== undefined) return known;
  const { listForgotten } = await import('../../operations/history.ts');
  const forgotten = await listForgotten(session, filter, known).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error;
    output.progress(`The zone store was not read for older operations: ${error.message}`);
    return [];
  });
  return [...known, ...forgotten].toSorted((a, b) => b.startedAt.localeCompare(a.startedAt)).slice(0, limit);
}

async function warnOfUnservedVersions({ client }: Session, output: Output): Promise<void> {
  const { unservedAdvice, unservedVersions } = await import('../../../connections/pollers.ts');
  for (const one of await unservedVersions(client, QUEUES.workflows))
    output.progress(`warning: no worker runs version ${one.version}, so ${unservedAdvice(one)}`);
}

/** @throws {ClientError} for a name that no zone can have */
async function mustBeZone(zone: string | undefined): Promise<void> {
  if (zone === undefined) return;
  const { zoneNameSchema } = await import('../../../domain/zone/spec/zone-names.ts');
  const [issue] = zoneNameSchema.safeParse(zone).error?.issues ?? [];
  if (issue === undefined) return;
  throw new ClientError(EXIT.usage, `Cannot list operations of zone "${zone}"`, {
    expectation: issue.message,
  });
}

/** @throws {ClientError} for a type that no operation has: an empty list would read as if there were none */
async function mustBeType(type: string | undefined): Promise<void> {
  const { operations } = await import('../../../domain/operations.ts');
  if (type === undefined || Object.hasOwn(operations, type)) return;
  const { nearestWord } = await import('../../../domain/text/spelling.ts');
  const types = Object.keys(operations);
  const nearest = nearestWord(type, types);
  throw new ClientError(EXIT.usage, `Cannot list operations of type "${type}"`, {
    expectation: nearest === undefined ? `one of ${types.join(', ')}` : `did you mean "${nearest}"?`,
  });
}

/** So long ago, or a date; one without a zone is UTC, as everything that is printed. */
function pastMoment(text: string): Date {
  const ago = durationMs(text);
  if (ago !== undefined) return new Date(Date.now() - ago);
  const hasTime = /T\d\d:\d\d/.test(text);
  const at = new Date(hasTime && !/(Z|[+-]\d\d:?\d\d)$/.test(text) ? `${text}Z` : text);
  if (/^\d{4}-\d\d-\d\d/.test(text) && !Number.isNaN(at.getTime())) return at;
  throw new InvalidArgumentError('Expected so long ago, e.g. 2h or 7d, or a date, e.g. 2026-11-22T17:30Z.');
}
