import { behind, undrained, type Routing } from './routing.ts';
import { moment } from '../../domain/text/time.ts';
import { temporalNow } from '../runtime/clock.ts';

/** How far the way out is of instances that are announced no more. */
export interface Draining {
  /** What is waited for; `undefined` once nobody can reach them any more, or the time for that is over. */
  readonly because?: string;
  /** To be kept beside them for the next look: since when routers know it, and until when they may serve. */
  readonly note?: string;
  /** What still needs them. */
  readonly open: readonly string[];
  /** Until when they may take, ISO 8601. */
  readonly until?: string;
}

/**
 * Follows instances from their withdrawal to the end of the last connection that needs them.
 *
 * @param note what the last look said is to be kept
 */
export function draining(
  routing: Routing,
  numbers: readonly number[],
  note: string | undefined,
  drainSeconds: number,
): Draining {
  const { frozenSince } = routing;
  // Announced again by an agent that was late: what was noted counts no more.
  if (numbers.some((number) => routing.hosts.has(number)))
    return {
      because: frozenSince
        ? `routers keep what they have while all presence is lost (since ${moment(frozenSince)})`
        : 'still announced to routers',
      open: [],
    };
  if (note === undefined) {
    const late = behind(routing);
    if (late.length > 0) return { because: `waiting for routers: ${late.join('; ')}`, open: [] };
    const until = new Date(Math.max(Date.now(), temporalNow()) + drainSeconds * 1_000).toISOString();
    return {
      because: `draining until ${moment(until)}`,
      note: `${routing.revision} ${until}`,
      open: [],
      until,
    };
  }
  const [revision = '0', until = ''] = note.split(' ');
  const open = undrained(routing, Number(revision));
  if (open.length === 0 || temporalNow() >= Date.parse(until)) return { note, open };
  return { because: `draining until ${moment(until)}: ${open.join('; ')}`, note, open, until };
}
