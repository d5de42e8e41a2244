/** The second step of the `zonewright` command: runs the command line on the Node that `find-node.mjs` chose. */
import { refuseDemoOutsideLinux } from './container.mjs';
import { launch, runLauncher } from './launcher.mjs';

await runLauncher(async () => refuseDemoOutsideLinux(process.argv.slice(2)));
await launch(process.execPath, 'clients/cli/main.ts', process.argv.slice(2));
