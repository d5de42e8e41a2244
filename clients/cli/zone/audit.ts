/** `zonewright zone audit`: prints the audit log of a zone's API servers. */
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { HOUR } from '../../../domain/durations.ts';
import { formatAuditEvent, type AuditEvent } from '../../../domain/logs/audit-events.ts';
import { grepExpression } from '../../../domain/logs/logs.ts';
import { printable } from '../../../domain/text/printable.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { parseGrepOption } from '../logs/commands.ts';
import type { CliCommand } from '../shared/command.ts';
import { parseLogsSinceOption } from '../shared/operation-options.ts';

interface AuditOptions {
  readonly since?: number;
  readonly user?: string;
  readonly grep?: string;
}

export function addZoneAuditCommand(zone: CliCommand): void {
  zone
    .command('audit')
    .argument('<zone>', 'zone name')
    .option(
      '--since <duration>',
      'only events newer than this, e.g. 10m or 7d (default: 1h)',
      parseLogsSinceOption,
    )
    .option('--user <name>', 'only requests of this Kubernetes user')
    .option('--grep <pattern>', 'only events whose line matches this regular expression', parseGrepOption)
    .description("print the audit log of a hardened zone's API servers, even after the zone is destroyed")
    .example('zone audit zone03 --since 24h --user alice')
    .example('zone audit zone03 --grep /secrets/', 'Show who read or changed a Secret')
    .action(commandAction(printAuditLog));
}

async function printAuditLog(output: Output, name: string, options: AuditOptions): Promise<ExitCode> {
  const { withAws } = await import('../../../connections/aws.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readAuditLog } = await import('../../zones/audit-log.ts');
  const { findZone } = await import('../../../planning/zones/find-zone.ts');
  const context = loadContext();
  const { zone, spec } = await findZone(name, context);
  const { since = HOUR, user, grep = '' } = options;
  const pattern = grepExpression(grep);
  const matches = (event: AuditEvent): boolean =>
    (user === undefined || [event.user.username, event.impersonatedUser?.username].includes(user)) &&
    pattern.test(formatAuditEvent(event));
  const unreadable: string[] = [];
  const events = await withAws(context, (aws) =>
    readAuditLog(aws, {
      bucket: context.store.bucket,
      zone,
      since: new Date(Date.now() - since),
      matches,
      onUnreadable: (key) => unreadable.push(key),
    }),
  );
  if (spec.kubernetes.hardened !== true)
    output.progress(
      `note: ${zone} keeps no audit log; to get one, set "kubernetes.hardened: true" in its zone file`,
    );
  for (const key of unreadable) output.progress(`Cannot read "${printable(key)}": expected gzipped text`);
  const lines = events.map((event) => printable(formatAuditEvent(event)));
  output.result({ format: 'audit-log/1', zone, events }, lines.join('\n'));
  return unreadable.length === 0 ? EXIT.done : EXIT.failed;
}
