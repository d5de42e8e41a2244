import { isInRouters, outdatedRouters, undrainedRouters, type ServiceRouting } from './routing.ts';
import { formatTime } from '../../domain/text/time.ts';
import { temporalNow } from '../runtime/clock.ts';

/** Progress of connection draining for deregistered instances. */
export interface DrainProgress {
  /** Why draining is not finished. `undefined` once no connection can reach the instances, or after the deadline. */
  readonly because?: string;
  /** State to pass to the next check: the routing revision that dropped the instances, and the drain deadline. */
  readonly note?: string;
  /** Routers that may still have connections to the instances. */
  readonly open: readonly string[];
  /** The drain deadline, ISO 8601. */
  readonly until?: string;
}

/**
 * Computes the drain progress of instances, from deregistration until their last connection has closed.
 *
 * @param note the `note` returned by the previous check
 */
export function checkDrainProgress(
  routing: ServiceRouting,
  numbers: readonly number[],
  note: string | undefined,
  drainSeconds: number,
): DrainProgress {
  const { frozenSince } = routing;
  // If a lagging agent has registered an instance again, the saved state is dropped and draining starts over.
  if (numbers.some((number) => isInRouters(routing, number)))
    return {
      because: frozenSince
        ? `HAProxy routers keep the last known routes because all registrations in service discovery were lost (since ${formatTime(frozenSince)})`
        : 'still registered with HAProxy routers',
      open: [],
    };
  if (note === undefined) {
    const late = outdatedRouters(routing);
    if (late.length > 0) return { because: `waiting for routers: ${late.join('; ')}`, open: [] };
    const until = new Date(Math.max(Date.now(), temporalNow()) + drainSeconds * 1_000).toISOString();
    return {
      because: `draining until ${formatTime(until)}`,
      note: `${routing.revision} ${until}`,
      open: [],
      until,
    };
  }
  const [revision = '0', until = ''] = note.split(' ');
  const open = undrainedRouters(routing, Number(revision), numbers);
  if (open.length === 0 || temporalNow() >= Date.parse(until)) return { note, open };
  return { because: `draining until ${formatTime(until)}: ${open.join('; ')}`, note, open, until };
}
