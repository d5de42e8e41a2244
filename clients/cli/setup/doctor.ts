/** `zonewright doctor`: checks an environment's prerequisites without changing anything. */
import { Option } from 'commander';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { ALL_WORKER_ROLES, workerRolesFor, type WorkerRole } from '../../../domain/aws/worker-roles.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';

export function addDoctorCommand(program: CliCommand): void {
  program
    .command('doctor')
    .argument('[file]', "also check that the account's quotas allow the zone in this zone file")
    .addOption(
      new Option('--host <host>', 'check only the permissions of this Temporal worker role').choices(
        ALL_WORKER_ROLES,
      ),
    )
    .description('check the AWS account, DNS and Temporal, and list what is missing')
    .example('doctor zone.yaml')
    .action(commandAction(runChecks));
}

async function runChecks(
  output: Output,
  file: string | undefined,
  { host }: { readonly host?: WorkerRole },
): Promise<ExitCode> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { runDoctorChecks } = await import('../../doctor/doctor.ts');
  const { payloadKmsKeysOf } = await import('../../../domain/payload-encryption.ts');
  const context = loadContext();
  const roles = host === undefined ? workerRolesFor(payloadKmsKeysOf(context)) : [host];
  const diagnosis = await runDoctorChecks(context, { roles, file, onWorker: host !== undefined });
  const { caller, checks, shortfalls, skipped } = diagnosis;
  const good = (name: string): string =>
    skipped.some(({ check }) => check === name) ? 'not fully checked' : 'good';
  const rows = checks.map(({ check, passed }) => [check, passed ? good(check) : 'something is missing']);
  const notChecked = skipped.map(({ check, reason }) => `- ${check}: ${reason}`);
  const nothing = skipped.length === 0 ? 'Nothing is missing' : 'Nothing is missing in the checks that ran';
  const missing = shortfalls.map(
    ({ path, value, expected }) => `- ${path}: ${JSON.stringify(value)}\n  expected ${expected}`,
  );
  const warnings = context.temporal.awsIdentity && caller ? await controlPlaneWarnings(context) : [];
  const lines = [
    caller === undefined ? '' : `account ${caller.accountId}, as ${caller.arn}`,
    formatTable(['check', ''], rows),
    '',
    ...(skipped.length === 0 ? [] : [`Skipped (${skipped.length}):`, ...notChecked, '']),
    ...(missing.length === 0 ? [nothing] : [`Missing (${missing.length}):`, ...missing]),
    ...warnings.map((warning) => `warning: ${warning}`),
  ];
  output.result(
    { format: 'diagnosis/1', ...diagnosis, ...(warnings.length > 0 && { warnings }) },
    lines.join('\n').trimStart(),
  );
  return missing.length === 0 ? EXIT.done : EXIT.refused;
}

/** These do not change the exit code, because the environment works without alarms. */
async function controlPlaneWarnings(context: ZonewrightContext): Promise<string[]> {
  const { withControlPlaneAccount } = await import('../../control-plane/installer.ts');
  const { safeguardWarnings } = await import('../../control-plane/status.ts');
  return withControlPlaneAccount(context, async (account) =>
    account.found ? safeguardWarnings(account, account.found) : [],
  ).catch((error: Error) => [`cannot check the control plane's alarms: ${error.message}`]);
}
