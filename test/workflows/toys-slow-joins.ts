/** The real pool watch, with joins that take as long as the test says. */
import { proxyActivities, sleep } from '@temporalio/workflow';

export { poolWatch as PoolWatch } from '../../workflows/zone/pool-watch.ts';

const { launch, finish } = proxyActivities({
  startToCloseTimeout: '1 minute',
  retry: { maximumAttempts: 1 },
});

export async function NodeJoin(input) {
  await sleep(await launch(input));
  return finish(input);
}
