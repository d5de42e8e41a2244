/** The first step of the `zonewright` command: prints the path of the Node to run it on. It never installs npm packages. */
import { findNode, IS_CHECKOUT, LaunchError, ROOT, runLauncher } from './launcher.mjs';
import { hasPackages, matchesLockFile } from './packages.mjs';

await runLauncher(async () => {
  if (IS_CHECKOUT && !hasPackages()) {
    throw new LaunchError(`Cannot start: the npm packages are not installed; run "npm ci" in ${ROOT}`);
  }
  if (IS_CHECKOUT && !matchesLockFile({ dev: false })) {
    process.stderr.write(`warning: node_modules does not match package-lock.json; run "npm ci" in ${ROOT}\n`);
  }
  process.stdout.write(`${await findNode()}\n`);
});
