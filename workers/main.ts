/** `node workers/main.ts [flags]`: the same as `zonewright worker`, without loading the command line. */
import { exitWithError } from './exit.ts';
import { run } from './run-worker.ts';

await run(process.argv.slice(2)).catch(exitWithError);
