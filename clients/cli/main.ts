/** Entry point of the CLI. */
import { runCliProcess } from './run-process.ts';

await runCliProcess();
