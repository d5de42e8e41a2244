/** The same workflows in two releases. Each returns the name of the release on which it ends. */
import {
  CancellationScope,
  condition,
  defineSignal,
  patched,
  proxyActivities,
  setHandler,
  setWorkflowOptions,
} from '@temporalio/workflow';

export const goOnSignal = defineSignal('go-on');

/** Abandons a poll that no border takes, as a zone watch before 0.7.0 did. */
function abandonPoll(): void {
  const { poll } = proxyActivities<{ poll(): Promise<void> }>({
    taskQueue: 'no-border',
    // Longer than Temporal's shortest timer, so that the poll is abandoned before it times out.
    scheduleToCloseTimeout: '4 seconds',
    cancellationType: 'ABANDON',
  });
  CancellationScope.withTimeout(1, poll).catch(() => undefined);
}

const returning = (release: string) => async (): Promise<string> => {
  let mayContinue = false;
  setHandler(goOnSignal, () => {
    mayContinue = true;
  });
  await condition(() => mayContinue);
  return release;
};

/** The workflows of one release: a pinned operation, and long-running workflows that upgrade automatically. */
export function released(release: string) {
  const lasting = returning(release);
  setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, lasting);
  // The old release cannot replay a run of the new one.
  const withPatch =
    () =>
    async (abandons?: boolean): Promise<string> => {
      if (abandons && !(release === 'new' && patched('only-in-new'))) abandonPoll();
      if (release === 'new') patched('only-in-new');
      return returning(release)();
    };
  const patchedInNew = withPatch();
  setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, patchedInNew);
  return {
    ToyOperation: returning(release),
    ToyPatched: withPatch(),
    ToyKeeper: lasting,
    ZoneKeeper: patchedInNew,
    ZoneWatch: patchedInNew,
  };
}
