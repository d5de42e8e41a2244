/** `zonewright pki`: converts certificate definitions from Promenade's PKICatalog format. */
import type { CliCommand } from '../shared/command.ts';
import { commandAction } from '../../terminal/output.ts';

export function addPkiCommands(program: CliCommand): void {
  program
    .command('pki')
    .description('convert certificate definitions from a Promenade PKICatalog')
    .command('convert')
    .argument('<file>', 'YAML file with PKICatalog documents; other documents are ignored')
    .description('show how each certificate maps to a zone, and print the matching service_credentials')
    .example('pki convert examples/pki-catalog.yaml')
    .action(
      commandAction(async (output, file: string) => {
        const { renderConvertedCatalog, readPkiCatalogs } = await import('../../services/read-catalogs.ts');
        const converted = await readPkiCatalogs(file);
        output.result({ format: 'converted-catalog/1', converted }, renderConvertedCatalog(converted));
      }),
    );
}
