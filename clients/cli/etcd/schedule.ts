/** `zonewright schedule`: manages the Temporal schedules that start recurring operations. */
import { formatDuration } from '../../../domain/durations.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import type { ExitCode } from '../../../connections/errors.ts';
import { withTemporal } from '../../../connections/session.ts';
import type { ScheduleDetails, ScheduleSummary } from '../../../domain/schedules.ts';
import { printable } from '../../../domain/text/printable.ts';
import { reportOutcome } from '../../terminal/conclude.ts';
import { confirm } from '../../terminal/confirm.ts';
import { reasonOption, withFollowOptions } from '../shared/operation-options.ts';

const ID = 'schedule id, from "schedule list"';

export function addScheduleCommands(program: CliCommand): void {
  const schedule = program
    .command('schedule')
    .description('manage recurring operations, such as scheduled backups');
  schedule
    .command('list')
    .description('list schedules and their failed runs')
    .example('schedule list')
    .action(commandAction(list));
  schedule
    .command('show')
    .argument('<schedule>', ID)
    .description("show a schedule's interval, next run and recent operations")
    .example('schedule show backup-zone03')
    .action(commandAction(show));
  for (const [name, paused] of [
    ['pause', true],
    ['resume', false],
  ] as const) {
    schedule
      .command(name)
      .argument('<schedule>', ID)
      .addOption(reasonOption())
      .description(paused ? 'pause a schedule' : 'resume a paused schedule')
      .example(`schedule ${name} backup-zone03 --reason maintenance`)
      .action(
        commandAction((output, id: string, { reason }: { reason: string }) =>
          pauseOrResume(output, id, paused, reason),
        ),
      );
  }
  withFollowOptions(schedule.command('trigger').argument('<schedule>', ID))
    .option('--detach', 'print the operation id and return without waiting')
    .description("start a schedule's operation now, even if the schedule is paused")
    .example('schedule trigger backup-zone03')
    .action(commandAction(trigger));
  schedule
    .command('rm')
    .argument('<schedule>', ID)
    .option('--yes', 'do not ask for confirmation')
    .description('delete a schedule; operations that it already started keep running')
    .example('schedule rm backup-zone03')
    .action(commandAction(remove));
}

const timeText = (iso: string | null | undefined): string => iso?.slice(0, 19) ?? '';

async function list(output: Output): Promise<void> {
  const { listSchedules, withRunOutcomes } = await import('../../../planning/runs/read-schedules.ts');
  const schedules = await withTemporal(async ({ client }) =>
    Promise.all((await listSchedules(client)).map((one) => withRunOutcomes(client, one))),
  );
  const rows = schedules.map(({ id, type, zone, everyMs, cron, timeZone, paused, next, recent }) => [
    id,
    type,
    zone,
    cron === undefined ? formatDuration(everyMs) : `"${cron}" ${timeZone}`,
    paused ? 'paused' : timeText(next),
    timeText(recent[0]?.at),
    recent[0]?.state ?? '',
  ]);
  const head = ['id', 'type', 'zone', 'every', 'next (UTC)', 'last (UTC)', 'result'];
  output.result(
    { format: 'schedules/1', schedules },
    rows.length > 0
      ? [formatTable(head, rows), ...schedules.flatMap(failureLine)].join('\n')
      : 'No schedules',
  );
}

/** Counts the recent runs that failed, and quotes the latest error. */
function failureLine({ id, recent }: ScheduleSummary): string[] {
  const failed = recent.filter(({ error }) => error !== undefined);
  const [latest] = failed;
  if (latest === undefined) return [];
  return [
    `${id}: ${failed.length} of the last ${recent.length} runs failed; at ${timeText(latest.at)} UTC: ${printable(latest.error ?? '')}`,
  ];
}

async function show(output: Output, id: string): Promise<void> {
  const { getScheduleDetails, withRunOutcomes } = await import('../../../planning/runs/read-schedules.ts');
  const { cadenceText } = await import('../../../domain/schedules.ts');
  const details = await withTemporal(async ({ client }) =>
    withRunOutcomes(client, await getScheduleDetails(client, id)),
  );
  output.result({ format: 'schedule/1', ...details }, detailsText(details, cadenceText(details)));
}

function detailsText(details: ScheduleDetails, cadence: string): string {
  const { id, type, zone, taken, skipped, missed, recent, running, note } = details;
  const lines = [
    `${id}: ${type} of ${zone}, ${cadence}`,
    stateText(details),
    `started ${taken} operations; skipped ${skipped} because the previous run was still open; missed ${missed} while Temporal was unavailable`,
    ...running.map((operation) => `running: ${operation}`),
    ...failureLine(details),
  ];
  if (note !== '') lines.push(`note: ${printable(note)}`);
  const rows = recent.map(({ operation, at, state = '' }) => [operation, timeText(at), state]);
  return rows.length === 0
    ? lines.join('\n')
    : `${lines.join('\n')}\n\n${formatTable(['operation', 'started (UTC)', 'result'], rows)}`;
}

const stateText = ({ paused, next }: ScheduleSummary): string =>
  paused ? 'paused' : `next at ${timeText(next)} UTC`;

async function pauseOrResume(output: Output, id: string, paused: boolean, reason: string): Promise<void> {
  const { setSchedulePaused } = await import('../../schedules/control-schedule.ts');
  const { saveScheduleCopy } = await import('../../schedules/stored-schedules.ts');
  await withTemporal(async ({ client, context }) =>
    saveScheduleCopy(context, await setSchedulePaused(client, id, paused, reason)),
  );
  output.result({ format: 'held-schedule/1', id, paused }, `${id} ${paused ? 'is paused' : 'is resumed'}`);
}

interface TriggerOptions {
  readonly detach?: boolean;
  readonly wait?: number;
}

async function trigger(output: Output, id: string, options: TriggerOptions): Promise<ExitCode> {
  const { triggerSchedule } = await import('../../schedules/control-schedule.ts');
  const { OperationHandle } = await import('../../library/operation-handle.ts');
  const { followOperation } = await import('../shared/follow.ts');
  return withTemporal(async (session) => {
    const { client } = session;
    const operation = await triggerSchedule(client, id);
    const outcome = await followOperation(new OperationHandle(session, operation), options);
    return reportOutcome(output, outcome, options, () => `${operation}: done`);
  });
}

async function remove(output: Output, id: string, { yes }: { yes?: boolean }): Promise<void> {
  const { removeSchedule } = await import('../../schedules/control-schedule.ts');
  const { getScheduleDetails } = await import('../../../planning/runs/read-schedules.ts');
  const { cadenceText } = await import('../../../domain/schedules.ts');
  const { deleteScheduleCopy } = await import('../../schedules/stored-schedules.ts');
  await withTemporal(async ({ client, context }) => {
    const { type, zone, ...cadence } = await getScheduleDetails(client, id);
    const question = `Remove schedule ${id} (${type} of ${zone}, ${cadenceText(cadence)})?`;
    await confirm(output, { question, yes });
    await deleteScheduleCopy(context, id);
    await removeSchedule(client, id);
  });
  output.result({ format: 'removed-schedule/1', id, removed: true }, `removed ${id}`);
}
