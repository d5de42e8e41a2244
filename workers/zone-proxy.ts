/** `node workers/zone-proxy.ts`: the same as `zonewright zone-proxy`, without loading the command line. */
import { exitWithError } from './exit.ts';
import { run } from './run-zone-proxy.ts';

await run().catch(exitWithError);
