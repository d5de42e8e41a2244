/** Files too long for every run: `npm test` draws some of them by its seed, `npm run gate` runs them all. */
import { createHash } from 'node:crypto';
import type { TestFile } from './files.ts';

/** It runs when it is named, and in the gate. */
const ONLY_IN_GATE = Infinity;

/** Minutes that they take on two idle cores, with the zone that the first of them makes. A file that is not here runs always. */
const LONG: Readonly<Record<string, number>> = {
  'test/activities/faults.test.ts': 1,
  'test/activities/hostile.test.ts': 1,
  'test/activities/own-policies.test.ts': 1,
  'test/activities/second-opinion.test.ts': 1,
  'test/agents/control-plane.test.ts': 1,
  'test/agents/dns-challenge.test.ts': 1,
  'test/agents/https.test.ts': 3,
  'test/agents/sign-in.test.ts': 1,
  'test/decisions/scale.test.ts': 2,
  'test/operations/admission.test.ts': 3,
  'test/operations/disturbed.test.ts': 7,
  'test/operations/failed.test.ts': 3,
  'test/operations/hostile.test.ts': ONLY_IN_GATE,
  'test/operations/killed.test.ts': ONLY_IN_GATE,
  'test/operations/proof.test.ts': 3,
  'test/operations/repeated.test.ts': ONLY_IN_GATE,
  'test/operations/terminated.test.ts': 3,
  'test/project/touch-count.test.ts': 1,
  'test/requests/charts.test.ts': 4,
  'test/services/roll.test.ts': 1,
  'test/system/lost-temporal.test.ts': 3,
  'test/system/real-kernel.test.ts': 15,
  'test/zone/add-ons.test.ts': ONLY_IN_GATE,
  'test/zone/adopted.test.ts': ONLY_IN_GATE,
  'test/zone/changes.test.ts': ONLY_IN_GATE,
  'test/zone/credentials.test.ts': 6,
  'test/zone/directors.test.ts': 6,
  'test/zone/discovery.test.ts': 3,
  'test/zone/disturbed-directors.test.ts': ONLY_IN_GATE,
  'test/zone/disturbed-workers.test.ts': ONLY_IN_GATE,
  'test/zone/disturbed.test.ts': 9,
  'test/zone/etcd-backup.test.ts': 4,
  'test/zone/etcd-restore.test.ts': 9,
  'test/zone/examples.test.ts': 9,
  'test/zone/five-directors.test.ts': ONLY_IN_GATE,
  'test/zone/health.test.ts': 5,
  'test/zone/hollow-nodes.test.ts': ONLY_IN_GATE,
  'test/zone/hosts.test.ts': ONLY_IN_GATE,
  'test/zone/images.test.ts': 5,
  'test/zone/logs.test.ts': 4,
  'test/zone/mishaps.test.ts': ONLY_IN_GATE,
  'test/zone/monitoring.test.ts': 6,
  'test/zone/node-router.test.ts': 7,
  'test/zone/nodes.test.ts': 6,
  'test/zone/options.test.ts': ONLY_IN_GATE,
  'test/zone/people.test.ts': 5,
  'test/zone/production.test.ts': 5,
  'test/zone/reboots.test.ts': ONLY_IN_GATE,
  'test/zone/resiliency.test.ts': ONLY_IN_GATE,
  'test/zone/service-roll.test.ts': 5,
  'test/zone/upgrade.test.ts': ONLY_IN_GATE,
  'test/zone/zero-loss.test.ts': ONLY_IN_GATE,
};

export const longFiles: readonly string[] = Object.keys(LONG);

/** A person waits for it, and what it samples shall end before. */
const PERSON = 19;
/** CI checks as well, in the same time; where no tools are cached, it also builds them. */
const CI = { cached: 23, most: 50 };

/**
 * Minutes that are left for long and slow files, once all others have run.
 *
 * @param spent so far, minutes; `obtaining` of them for tools
 */
export function roomFor(spent: number, obtaining: number, isCi: boolean): number {
  const whole = isCi ? Math.min(CI.most, CI.cached + obtaining) : PERSON + obtaining;
  return whole - spent;
}

/** The files in their order, without the long ones that the seed leaves to other runs. */
export function draw(
  files: readonly TestFile[],
  seed: string,
  room: number,
  long: Readonly<Record<string, number>> = LONG,
): { readonly drawn: readonly TestFile[]; readonly left: readonly string[] } {
  let spent = 0;
  const left = new Set(
    byLot(
      files.filter(({ path }) => path in long),
      seed,
    )
      .filter(({ path }) => {
        const minutes = long[path] ?? 0;
        if (spent + minutes > room) return true;
        spent += minutes;
        return false;
      })
      .map(({ path }) => path),
  );
  return { drawn: files.filter(({ path }) => !left.has(path)), left: [...left].toSorted() };
}

export const byLot = (files: readonly TestFile[], seed: string): TestFile[] =>
  files.toSorted((a, b) => lotOf(seed, a.path).localeCompare(lotOf(seed, b.path)));

const lotOf = (seed: string, path: string): string =>
  createHash('sha256').update(`${seed} ${path}`).digest('hex');
