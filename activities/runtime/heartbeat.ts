import { Context } from '@temporalio/activity';

/** Workers send what is said here every two seconds, and hear of an abort in the answer. */
const INTERVAL_MS = 1_000;

const latest = new WeakMap<Context, unknown>();

/** What this attempt, or the one before, has said last. */
export const lastBeat = (): unknown =>
  latest.get(Context.current()) ?? (Context.current().info.heartbeatDetails as unknown);

/** Says that the activity lives; `details` are what its next attempt finds in `heartbeatDetails`. */
export function beat(details?: unknown): void {
  const context = Context.current();
  if (details !== undefined) latest.set(context, details);
  context.heartbeat(lastBeat());
}

/** Beats while `run` is at work, so that a dead worker is noticed and an abort arrives. */
export async function beating<T>(run: () => Promise<T>, everyMs = INTERVAL_MS): Promise<T> {
  const context = Context.current();
  const timer = setInterval(
    () => context.heartbeat(latest.get(context) ?? context.info.heartbeatDetails),
    everyMs,
  );
  try {
    return await run();
  } finally {
    clearInterval(timer);
  }
}
