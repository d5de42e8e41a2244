/** Entry point of the `zone-worker` program, which runs on borders. */
import { runZoneWorker } from './zone.ts';

await runZoneWorker();
