/** The same workflows in two releases: each says which one it ends on. */
import { condition, defineSignal, patched, setHandler, setWorkflowOptions } from '@temporalio/workflow';

export const goOnSignal = defineSignal('go-on');

const saying = (release: string) => async (): Promise<string> => {
  let goesOn = false;
  setHandler(goOnSignal, () => {
    goesOn = true;
  });
  await condition(() => goesOn);
  return release;
};

/** An operation, and what goes on for ever, as a release has them. */
export function released(release: string) {
  const lasting = saying(release);
  setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, lasting);
  // The old release cannot replay a run of the new one.
  const patchedInNew = async (): Promise<string> => {
    if (release === 'new') patched('only-in-new');
    return saying(release)();
  };
  setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, patchedInNew);
  return {
    ToyOperation: saying(release),
    ToyKeeper: lasting,
    ZoneKeeper: patchedInNew,
    ZoneWatch: patchedInNew,
  };
}
