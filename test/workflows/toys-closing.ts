import {
  ActivityCancellationType,
  CancellationScope,
  continueAsNew,
  proxyActivities,
  sleep,
} from '@temporalio/workflow';

const { poll } = proxyActivities({
  taskQueue: 'none',
  startToCloseTimeout: '1 hour',
  cancellationType: ActivityCancellationType.TRY_CANCEL,
});

/** Polls again when its poll is cancelled, as the zone watch does. */
export async function ToyPoller(isLast: boolean): Promise<string> {
  const scope = new CancellationScope();
  void scope.run(poll).catch(poll);
  await sleep(1);
  scope.cancel();
  return isLast ? 'closed' : continueAsNew(true);
}
