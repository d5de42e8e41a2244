/** The program of a sandbox's simulated AWS. Its only argument is the sandbox's state folder. */
import { runSimulatedAws } from './aws-process.ts';

const home = process.argv[2];
if (home === undefined)
  throw new Error("Cannot start the AWS API proxy: expected the sandbox's state folder as the argument");
await runSimulatedAws(home);
