/** Counts the requests of the routes that releases are watching. */
import type { Etcd3 } from 'etcd3';
import { COUNTED_ROUTES_PREFIX } from '../../domain/discovery/keys.ts';
import { parseEtcdEntries } from '../../domain/discovery/projection.ts';
import {
  countedRoutesSchema,
  type CountedRoutes,
  type RouteCount,
  type RouterReport,
} from '../../domain/discovery/values.ts';
import { readEtcdPrefixSnapshot } from '../discovery/snapshot.ts';
import { Tally, type Reading } from './request-counts.ts';

/** The end of the last minute, in which an outage that has only just begun still shows. */
const LATELY_MS = 10_000;

type Counts = NonNullable<RouterReport['routeCounts']>;

export async function readCountedRoutes(client: Etcd3): Promise<ReadonlyMap<string, CountedRoutes>> {
  const found = await readEtcdPrefixSnapshot(client, [COUNTED_ROUTES_PREFIX]);
  const entries = found.byPrefix.get(COUNTED_ROUTES_PREFIX) ?? [];
  return parseEtcdEntries(entries, COUNTED_ROUTES_PREFIX, countedRoutesSchema, []);
}

/** The requests of some backends. */
class Group {
  readonly #backends: readonly string[];
  readonly #tallies = { earlier: new Tally(), lately: new Tally(), since: new Tally() };

  /** @param readings those of the last minute, up to now */
  constructor(backends: readonly string[], readings: readonly Reading[]) {
    this.#backends = backends;
    const now = readings.at(-1)?.at ?? 0;
    for (const one of readings) this.add(one, now - one.at < LATELY_MS ? 'lately' : 'earlier');
  }

  add(reading: Reading, period: 'earlier' | 'lately' | 'since' = 'since'): void {
    const tally = this.#tallies[period];
    tally.add(reading, ({ backend }) => this.#backends.includes(backend));
    for (const backend of this.#backends) tally.addFailures(reading.unserved.get(backend) ?? 0);
  }

  counts(): Counts[string]['groups'][string] {
    const { earlier, lately, since } = this.#tallies;
    const countOf = (tally: Tally, usualWaiting?: number): RouteCount => ({
      ...tally.count(usualWaiting),
      rejected: tally.rejected,
    });
    const usualWaiting = 2 * Math.max(earlier.mostWaiting, lately.mostWaiting);
    return { earlier: countOf(earlier), lately: countOf(lately), since: countOf(since, usualWaiting) };
  }
}

export class RouteCounter {
  #counted = new Map<string, { readonly began: number; readonly groups: ReadonlyMap<string, Group> }>();

  /** Call it once after each reading. */
  update(wanted: ReadonlyMap<string, CountedRoutes>, readings: readonly Reading[]): Counts {
    const known = this.#counted;
    const latest = readings.at(-1) as Reading;
    this.#counted = new Map();
    for (const [id, routes] of wanted) {
      const counted = known.get(id);
      for (const group of counted?.groups.values() ?? []) group.add(latest);
      const newGroups = (): Map<string, Group> =>
        new Map(Object.entries(routes).map(([name, backends]) => [name, new Group(backends, readings)]));
      this.#counted.set(id, counted ?? { began: Date.now(), groups: newGroups() });
    }
    return Object.fromEntries(
      [...this.#counted].map(([id, { began, groups }]) => [
        id,
        { began, groups: Object.fromEntries([...groups].map(([name, group]) => [name, group.counts()])) },
      ]),
    );
  }
}
