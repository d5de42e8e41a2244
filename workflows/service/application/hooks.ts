import type { ReleasePlan } from '../../../domain/plans/application/plan.ts';
import type { HookPhase, LivePlan, Release } from '../../../domain/applications/release.ts';
import type { Operation } from '../../runtime/operation.ts';
import { releaseWaitOptions } from './waits.ts';

/** Adds a sentence to any failure or abort message. */
export function warn(operation: Operation, sentence: string): void {
  operation.leftInPlace = [...new Set([...(operation.leftInPlace?.split('\n') ?? []), sentence])].join('\n');
}

const warnOfMigrations = (operation: Operation, { application }: Release): void =>
  warn(
    operation,
    `A rollback does not undo what the hooks and Jobs of ${application} have done, such as a migration, and stops none that is still running`,
  );

/** Names what an undo leaves of the objects that the release applies. */
export function warnOfWhatStays(
  operation: Operation,
  release: Release,
  { changes, permanent = [] }: LivePlan,
): void {
  if (changes.some(({ label }) => label.startsWith('Job '))) warnOfMigrations(operation, release);
  if (permanent.length > 0)
    warn(
      operation,
      `A rollback leaves the new objects that may hold data, and what they need: ${permanent.join(', ')}`,
    );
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
  const name = `${event} hooks of ${release.application}`;
  const run = operation.waitOrThrow['application.hooks'];
  await operation.asStep(name, async () => {
    for (let stage = 0; stage < stages; stage++) {
      const step = { release, event, stage };
      const awaited = await run(step, releaseWaitOptions(plan, `the ${name} to start`));
      if (awaited.length > 0)
        await run({ ...step, waits: true }, releaseWaitOptions(plan, `${awaited.join(', ')} to finish`));
    }
  });
}
