/** Helm's flags, for the commands that take a chart. */
import type { CliCommand } from '../shared/command.ts';

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export const withChartOptions = (command: CliCommand): CliCommand =>
  command
    .option('--release <name>', "name of a chart's release (default: the application's or the chart's name)")
    .option(
      '-f, --values <file>',
      "a chart's values file; can be repeated",
      (value: string, earlier?: string[]) => [...(earlier ?? []), ...value.split(',')],
    )
    .option('--set <key=value>', "a chart's values, as in Helm; can be repeated", collect)
    .option('--set-string <key=value>', 'like --set, but the values are always text', collect)
    .option('--set-file <key=file>', 'like --set, but the values are the contents of files', collect)
    .option('--version <version>', 'version of an oci:// chart (default: the latest)')
    .option('--plain-http', 'download an oci:// chart without TLS');

/** Joins a chart's `--version` to its value. Otherwise the program's own `--version` would take it. */
export function withJoinedChartVersion(args: readonly string[]): readonly string[] {
  const at = args.indexOf('--version');
  const takesChart = /^(service (apply|plan)|validate) /.test(args.join(' '));
  const version = args[at + 1];
  if (at < 0 || !takesChart || version === undefined || version.startsWith('-')) return args;
  return args.toSpliced(at, 2, `--version=${version}`);
}
