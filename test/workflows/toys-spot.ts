/** The real spot watch. Each operation that it starts is one activity of the test. */
import { proxyActivities } from '@temporalio/workflow';

export { spotInterruption as SpotInterruption } from '../../workflows/zone/spot-interruption.ts';
export { spotWatch as SpotWatch } from '../../workflows/zone/spot-watch.ts';

const { join, remove } = proxyActivities({ startToCloseTimeout: '1 minute', retry: { maximumAttempts: 1 } });

export const NodeJoin = (input) => join(input);
export const NodeRemove = (input) => remove(input);
