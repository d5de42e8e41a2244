/** `zonewright doctor`: everything that an environment lacks, before anything is made in it. */
import { Option, type Command } from 'commander';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { WORKER_ROLES, type WorkerRole } from '../../../domain/aws/worker-roles.ts';
import { table, verb, type Output } from '../../terminal/output.ts';

export function addDoctorCommand(program: Command): void {
  program
    .command('doctor')
    .argument('[file]', 'a zone file that the account shall have room for')
    .addOption(
      new Option('--host <host>', 'look at the permissions of these workers only').choices(WORKER_ROLES),
    )
    .description('say all that is missing in the account and around it; change nothing')
    .action(verb(examineAll));
}

async function examineAll(
  output: Output,
  file: string | undefined,
  { host }: { readonly host?: WorkerRole },
): Promise<ExitCode> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { examine } = await import('../../doctor/doctor.ts');
  const roles = host === undefined ? WORKER_ROLES : [host];
  const diagnosis = await examine(loadContext(), { roles, file, onWorker: host !== undefined });
  const { caller, checks, shortfalls, skipped } = diagnosis;
  const good = (name: string): string =>
    skipped.some(({ check }) => check === name) ? 'not fully checked' : 'good';
  const rows = checks.map(({ check, passed }) => [check, passed ? good(check) : 'something is missing']);
  const notChecked = skipped.map(({ check, reason }) => `- ${check}: ${reason}`);
  const nothing = skipped.length === 0 ? 'Nothing is missing' : 'Nothing is missing in what was checked';
  const missing = shortfalls.map(
    ({ path, value, expected }) => `- ${path}: ${JSON.stringify(value)}\n  expected ${expected}`,
  );
  const lines = [
    caller === undefined ? '' : `account ${caller.accountId}, as ${caller.arn}`,
    table(['check', ''], rows),
    '',
    ...(skipped.length === 0 ? [] : [`Skipped (${skipped.length}):`, ...notChecked, '']),
    ...(missing.length === 0 ? [nothing] : [`Missing (${missing.length}):`, ...missing]),
  ];
  output.result({ format: 'diagnosis/1', ...diagnosis }, lines.join('\n').trimStart());
  return missing.length === 0 ? EXIT.done : EXIT.refused;
}
