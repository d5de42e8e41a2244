import type { ReleasePlan } from '../../../domain/plans/application/plan.ts';
import type { HookPhase, Release } from '../../../domain/applications/release.ts';
import type { Operation } from '../../runtime/operation.ts';
import { releaseWaitOptions } from './waits.ts';

/** Adds to any failure or abort message that a rollback does not undo migrations. */
export function warnOfMigrations(operation: Operation, { application }: Release): void {
  operation.leftInPlace = `A rollback does not undo what the hooks and Jobs of ${application} have done, such as a migration, and stops none that is still running`;
}

/** Runs the hooks of one event, and waits for each. Throws instead of asking. */
export async function runHooks(
  operation: Operation,
  plan: ReleasePlan,
  release: Release,
  { event, stages }: HookPhase,
): Promise<void> {
  if (stages === 0) return;
  warnOfMigrations(operation, release);
  const [name, run] = [
    `${event} hooks of ${release.application}`,
    operation.waitOrThrow['application.hooks'],
  ];
  await operation.asStep(name, async () => {
    for (let stage = 0; stage < stages; stage++) {
      const step = { release, event, stage };
      const awaited = await run(step, releaseWaitOptions(plan, `the ${name} to start`));
      if (awaited.length > 0)
        await run({ ...step, waits: true }, releaseWaitOptions(plan, `${awaited.join(', ')} to finish`));
    }
  });
}
