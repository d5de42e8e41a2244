/** The same workflows in two releases. Each returns the name of the release on which it ends. */
import { condition, defineSignal, patched, setHandler, setWorkflowOptions } from '@temporalio/workflow';

export const goOnSignal = defineSignal('go-on');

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
  const withPatch = () => async (): Promise<string> => {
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
