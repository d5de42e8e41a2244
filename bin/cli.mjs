/** The second step of the `zonewright` command: runs the command line on the Node that `find-node.mjs` chose. */
import { launch } from './launcher.mjs';

await launch(process.execPath, 'clients/cli/main.ts', process.argv.slice(2));
