/** `zonewright aws self-test`: runs the main operations in a temporary zone, and writes a report. */
import { accessSync, constants, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { assertContextHasDomain, loadContext } from '../../../connections/contexts.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { connectTemporal } from '../../../connections/temporal.ts';
import { HOUR, MINUTE } from '../../../domain/durations.ts';
import { parsePositiveDurationMs } from '../../../planning/input/duration.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { selfTestSession, type SelfTestSession } from '../../self-test/operations.ts';
import { planSelfTest, type SelfTestPlan } from '../../self-test/plan.ts';
import { noControlPlaneError } from '../../self-test/preflight.ts';
import { readRecord, WIPE_COMMAND } from '../../self-test/record.ts';
import { buildReport, type SelfTestReport } from '../../../domain/self-test/report.ts';
import { runSelfTest } from '../../self-test/run.ts';
import { wipeSelfTest } from '../../self-test/wipe.ts';
import { confirm } from '../../terminal/confirm.ts';
import type { Output } from '../../terminal/output.ts';
import { runInterruptible } from '../sandbox/commands.ts';

export interface SelfTestOptions {
  readonly deadline: string;
  readonly report: string;
  readonly plan?: boolean;
  readonly wipe?: boolean;
  readonly yes?: boolean;
}

export async function selfTest(output: Output, options: SelfTestOptions): Promise<ExitCode> {
  const limitMs = parseDeadline(options.deadline);
  if (!options.wipe && !options.plan) assertWritable(options.report);
  const context = loadContext();
  assertContextHasDomain(context);
  const client = await connectTemporal(context).catch((cause: unknown) => {
    throw noControlPlaneError(context, cause);
  });
  try {
    const session = selfTestSession({ context, client }, (line) => output.progress(line));
    if (options.wipe) return await wipe(output, session, options);
    output.progress('checking permissions and quotas');
    const plan = await planSelfTest(session, limitMs);
    if (!options.plan) return await run(output, session, plan, options);
    const { zone, expiresAt } = plan.record;
    output.result({ format: 'self-test-plan/1', zone, expiresAt, text: plan.text }, plan.text);
    return EXIT.done;
  } finally {
    await client.connection.close();
  }
}

async function run(
  output: Output,
  session: SelfTestSession,
  plan: SelfTestPlan,
  { yes, report: file }: SelfTestOptions,
): Promise<ExitCode> {
  output.progress(plan.text);
  await confirm(output, { question: 'Run the self-test?', yes });
  const observations = await runInterruptible((signal) => runSelfTest(session, plan, signal));
  const { region, endpoint = process.env['AWS_ENDPOINT_URL'] } = session.context.aws;
  const report = { format: 'self-test/1', ...buildReport(observations, { region, endpoint }) } as const;
  output.result(report, reportText(report));
  writeFileSync(file, `${JSON.stringify(report, null, 2)}\n`);
  output.progress(`Wrote ${file}. That file is safe to publish; the lines above are not.`);
  return report.passed ? EXIT.done : EXIT.failed;
}

function reportText({ stages, passed }: SelfTestReport): string {
  const rows = stages.map(({ stage, result, seconds }) => [stage, result, String(seconds)]);
  const isClean = stages.at(-1)?.result === 'passed';
  return [
    formatTable(['stage', 'result', 'seconds'], rows),
    '',
    passed ? 'The self-test passed.' : 'The self-test did not pass.',
    isClean
      ? 'Its zone and image are deleted.'
      : `Resources may remain and cost money: run "${WIPE_COMMAND}".`,
  ].join('\n');
}

async function wipe(output: Output, session: SelfTestSession, { yes }: SelfTestOptions): Promise<ExitCode> {
  const record = await readRecord(session.context);
  if (record !== undefined) {
    await confirm(output, {
      question: `End the self-test in ${record.zone}, and delete its resources?`,
      yes,
    });
    await wipeSelfTest(session, record);
  }
  const text = record === undefined ? 'There is no self-test to wipe' : 'The self-test is wiped';
  output.result({ format: 'wiped-self-test/1', zone: record?.zone ?? null }, text);
  return EXIT.done;
}

function parseDeadline(text: string): number {
  const ms = parsePositiveDurationMs(text);
  if (ms !== undefined && ms >= MINUTE && ms <= 10 * HOUR) return ms;
  throw new ClientError('usage', `Cannot use --deadline "${text}"`, {
    expectation: 'a duration from 1m to 10h',
  });
}

function assertWritable(file: string): void {
  try {
    const found = statSync(resolve(file), { throwIfNoEntry: false });
    if (found?.isDirectory() || file.endsWith('/')) throw new Error('it is a folder');
    accessSync(found === undefined ? `${dirname(file)}/` : file, constants.W_OK);
  } catch (cause) {
    throw new ClientError('usage', `Cannot write the report to "${file}"`, {
      cause,
      expectation: 'a writable file in --report',
    });
  }
}
