/** `node worker-process.ts <variant>`: the product's worker as tests run it. */
import { loadContext } from '../../../connections/contexts.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { WORKER_TASK_QUEUE_KINDS, runWorkers } from '../../../workers/host.ts';
import { isVariant, VARIANTS } from './variants.ts';

const name = process.argv[2] ?? '';
if (!isVariant(name)) throw new TypeError(`Cannot run worker "${name}": expected ${Object.keys(VARIANTS)}`);
const context = loadContext();
await runWorkers({
  context,
  hosts: WORKER_TASK_QUEUE_KINDS,
  wrap: (activities) => VARIANTS[name](activities, context),
  bundle: await workflowBundle(['test/faults/harness/impatient.ts']),
  takesOver: true,
  options: {
    // Send every heartbeat, so that a missed one is noticed.
    maxHeartbeatThrottleInterval: '1 second',
    stickyQueueScheduleToStartTimeout: '2 seconds',
  },
});
