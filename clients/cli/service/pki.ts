/** `zonewright pki`: the command group, and the commands that read Promenade's PKICatalog format. */
import { Option } from 'commander';
import { formatTable } from '../../../planning/text/table.ts';
import type { IssuedEntry, IssueOptions } from '../../pki-catalog/issue.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { addZoneKeyCommands } from '../pki/commands.ts';

export function addPkiCommands(program: CliCommand): void {
  const pki = program.command('pki').description('manage certificate authorities, certificates and keys');
  addZoneKeyCommands(pki);

  pki
    .command('convert')
    .argument('<file>', 'YAML file with PKICatalog documents; other documents are ignored')
    .description('show how each certificate maps to a zone, and print the matching service_credentials')
    .example('pki convert examples/pki-catalog.yaml')
    .action(
      commandAction(async (output, file: string) => {
        const { renderConvertedCatalog, readPkiCatalogs } =
          await import('../../../planning/services/read-catalogs.ts');
        const converted = await readPkiCatalogs(file);
        output.result({ format: 'converted-catalog/1', converted }, renderConvertedCatalog(converted));
      }),
    );

  pki
    .command('issue')
    .argument(
      '<files...>',
      'YAML files with PKICatalog documents, and optionally with nodes and existing certificates',
    )
    .option('--out <folder>', 'folder to write to; the pairs in it are reused', 'pki')
    .addOption(
      new Option('--format <format>', 'PEM files, or one certificates.yaml with Deckhand documents')
        .choices(['pem', 'deckhand'])
        .default('pem'),
    )
    .option('--zone <zone>', "refuse node names and kubelet addresses that this zone's machines do not have")
    .option('--renew', 'sign certificates again if they differ from the catalog or expire within 30 days')
    .option('--plan', 'check everything and print what would be issued, but write nothing')
    .description('create the CAs, certificates and key pairs of a PKICatalog, reusing those that exist')
    .example('pki issue examples/pki-catalog.yaml --out pki')
    .action(commandAction(issue));
}

async function issue(
  output: Output,
  files: readonly string[],
  { zone, ...options }: IssueOptions & { readonly zone?: string },
): Promise<void> {
  const { issueCatalogs } = await import('../../pki-catalog/issue.ts');
  const nodes =
    zone === undefined
      ? undefined
      : await (await import('../../pki-catalog/zone-nodes.ts')).nodesOfZone(zone);
  const entries = await issueCatalogs(files, { ...options, nodes });
  const { out, plan = false } = options;
  const table = formatTable(['kind', 'name', 'CA', 'action', 'expires'], entries.map(rowOf));
  output.result(
    { format: 'issued-catalog/1', out, written: !plan, entries },
    `${table}\n${plan ? 'Nothing was written' : `All are in ${out}, whose private keys are not encrypted`}`,
  );
}

const rowOf = (entry: IssuedEntry): string[] => [
  entry.kind,
  entry.name,
  entry.kind === 'certificate' ? entry.authority : '',
  entry.action,
  entry.expiresAt?.slice(0, 10) ?? '',
];
