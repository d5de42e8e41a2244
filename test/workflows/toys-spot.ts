/** The real spot watch and pool watch. Each operation that they start is one activity of the test. */
import { condition, executeChild, proxyActivities } from '@temporalio/workflow';

export { poolWatch as PoolWatch } from '../../workflows/zone/pool-watch.ts';
export { spotInterruption as SpotInterruption } from '../../workflows/zone/spot-interruption.ts';
export { spotWatch as SpotWatch } from '../../workflows/zone/spot-watch.ts';

const { join, remove } = proxyActivities({ startToCloseTimeout: '1 minute', retry: { maximumAttempts: 1 } });

export const NodeJoin = (input) => join(input);
export const NodeRemove = (input) => remove(input);

export const CreateZone = async () => undefined;
export const TeamWorkflow = (to) => UpgradeZone(to);
export const UpgradeZone = (to) =>
  executeChild(CreateZone, { workflowId: `create-${to}` }).then(() => condition(() => false));
