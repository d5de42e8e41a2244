#!/usr/bin/env node
/** The `zonewright` command, in a checkout and in the installed package. It never installs npm packages. */
import { refuseDemoOutsideLinux } from './container.mjs';
import { IS_CHECKOUT, launch, requireSupportedNode, runLauncher } from './launcher.mjs';

const args = process.argv.slice(2);
await runLauncher(async () => {
  refuseDemoOutsideLinux(args);
  requireSupportedNode();
  if (IS_CHECKOUT) (await import('./packages.mjs')).requirePackages();
});
await launch('clients/cli/main.ts', args);
