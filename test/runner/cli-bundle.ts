/** Tests start the CLI hundreds of times. They run it from its bundle, as the installed package does. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { bundleCli } from '../../bin/bundle-cli.mjs';

/** Bundles the checkout's CLI for this run, and tells `test/clients/cli/cli.ts` where the bundle is. */
export async function provideCliBundle(root: string): Promise<void> {
  // Inside the checkout, so that the bundle finds the packages that it leaves out.
  const folder = join(root, 'test-results', `cli-bundle-${process.pid}`);
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  await bundleCli(join(root, 'clients/cli/run-process.ts'), folder);
  process.env['ZONEWRIGHT_TEST_CLI_BUNDLE'] = folder;
}
