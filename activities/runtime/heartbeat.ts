import { Context } from '@temporalio/activity';

/** How often an activity heartbeats. The worker forwards one to Temporal every 2 s, and so learns of cancellation. */
const INTERVAL_MS = 1_000;

const latest = new WeakMap<Context, unknown>();

/** Returns the latest heartbeat details of this attempt, or else of the previous one. */
export const lastHeartbeatDetails = (): unknown =>
  latest.get(Context.current()) ?? (Context.current().info.heartbeatDetails as unknown);

/** Sends a heartbeat. The next attempt finds `details` in `heartbeatDetails`. */
export function sendHeartbeat(details?: unknown): void {
  const context = Context.current();
  if (details !== undefined) latest.set(context, details);
  context.heartbeat(lastHeartbeatDetails());
}

/** Sends heartbeats while `run` is running, so that Temporal detects a dead worker and can deliver a cancellation. */
export async function withHeartbeats<T>(run: () => Promise<T>, everyMs = INTERVAL_MS): Promise<T> {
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
