/** `zonewright pki`: certificates as others have described them. */
import type { Command } from 'commander';
import { verb } from '../../terminal/output.ts';

export function addPkiCommands(program: Command): void {
  program
    .command('pki')
    .description('certificates: convert a PKICatalog')
    .command('convert')
    .argument('<file>', "with PKICatalog documents of Promenade's; others in it are passed by")
    .description('say what becomes of each certificate in a zone, and print the service_credentials')
    .action(
      verb(async (output, file: string) => {
        const { convertedText, readCatalogs } = await import('../../services/read-catalogs.ts');
        const converted = await readCatalogs(file);
        output.result({ format: 'converted-catalog/1', converted }, convertedText(converted));
      }),
    );
}
