/**
 * `node bin/bootstrap.mjs <file.ts> [argument …]`, behind `npm start`, `npm test` and the other npm scripts: installs the
 * checkout's npm packages if they are missing or out of date, then runs the file.
 */
import { refuseDemoOutsideLinux } from './container.mjs';
import { IS_CHECKOUT, launch, LaunchError, requireSupportedNode, runLauncher } from './launcher.mjs';
import { installPackages, matchesLockFile } from './packages.mjs';

await runLauncher(async () => {
  const [source, ...args] = process.argv.slice(2);
  if (!source) {
    throw new LaunchError('Cannot run: no file given; usage: node bootstrap.mjs <file.ts> [argument …]');
  }
  if (source === 'clients/cli/main.ts') refuseDemoOutsideLinux(args);
  requireSupportedNode();
  if (IS_CHECKOUT && !matchesLockFile({ dev: true })) installPackages();
  await launch(source, args);
});
