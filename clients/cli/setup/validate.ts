/** `zonewright validate`: checks files without a context, credentials or network. */
import { Option } from 'commander';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { FILE_KINDS, type FileKind } from '../../validate/file-kinds.ts';
import type { ValidatedFile } from '../../validate/validate.ts';
import type { ChartOptions } from '../../../planning/charts/options.ts';
import { withChartOptions } from '../service/chart-options.ts';
import type { CliCommand } from '../shared/command.ts';

export function addValidateCommand(program: CliCommand): void {
  withChartOptions(program.command('validate'))
    .argument(
      '<files...>',
      'zone, services, recipe, context, PKI catalog or Kubernetes manifest files, their folders, Helm charts, or -',
    )
    .option('-n, --namespace <name>', "namespace of a chart's release (default: default)")
    .addOption(new Option('--kind <kind>', 'kind of all the files (default: detected)').choices(FILE_KINDS))
    .option('--prices <file>', 'price list for the cost of a zone (default: the built-in one)')
    .description('check files offline, and show the machines and cost of a zone')
    .example('validate zone.yaml services.yml')
    .action(commandAction(validate));
}

async function validate(
  output: Output,
  names: readonly string[],
  options: ChartOptions & { readonly kind?: FileKind; readonly prices?: string },
): Promise<ExitCode> {
  const { costsText } = await import('../../../domain/costs.ts');
  const { scalingLines } = await import('../../../domain/plans/zone/scaling.ts');
  const { readPrices } = await import('../../../planning/account/prices.ts');
  const { validateFile } = await import('../../validate/validate.ts');
  const prices = await readPrices(options.prices);
  const files: ValidatedFile[] = [];
  for (const name of names) files.push(await validateFile(name, prices, options.kind, options));
  const valid = files.every(({ errors }) => errors.length === 0);
  const lines = files.flatMap((one) => [
    ...linesOf(one),
    ...(one.costs ? [`  cost: ${costsText(one.costs)}`] : []),
    ...scalingLines(one.scaling).map((line) => `  ${line}`),
  ]);
  output.result({ format: 'validation/1', valid, files }, lines.join('\n'));
  return valid ? EXIT.done : EXIT.usage;
}

/** Errors begin with `file:line:`, as a compiler's do, so that editors and CI systems link to them. */
function linesOf({ file, kind, errors, warnings, machines = [] }: ValidatedFile): string[] {
  const what = `${kind === 'pki' ? 'PKI' : kind} file`;
  const count = `${errors.length} error${errors.length === 1 ? '' : 's'}${kind === null ? '' : ` in this ${what}`}`;
  const rows = machines.map(({ name, instanceType, availabilityZone }) => [
    name,
    instanceType,
    availabilityZone,
  ]);
  const table =
    rows.length === 0 ? [] : formatTable(['machine', 'type', 'availability zone'], rows).split('\n');
  return [
    ...errors.map((error) => `${error.file}${error.line === null ? '' : `:${error.line}`}: ${error.message}`),
    `${file}: ${errors.length === 0 ? `valid ${what}` : count}`,
    ...[...warnings, ...table].map((line) => `  ${line}`),
  ];
}
