/** Draws a zone, its overlapping faults and a user's operation from a seed. Times are minutes. */
import { createHash } from 'node:crypto';

/** Returns a function that gives numbers in [0, 1), the same ones for the same words. */
export function randomOf(...words) {
  let count = 0;
  return () =>
    createHash('sha256')
      .update(JSON.stringify([words, count++]))
      .digest()
      .readUInt32BE() /
    2 ** 32;
}

const MACHINE_FAULTS = [
  'hangs',
  'hangs',
  'breaks',
  'is stopped',
  'is lost',
  'has a stalled disk',
  'has a false alarm',
  'is to be retired',
];
const WIDE_FAULTS = [
  'no capacity',
  'no capacity',
  'a lost availability zone',
  'the control plane is down',
  'a bad image',
];
const OPERATIONS = [
  undefined,
  undefined,
  'soak',
  'canary',
  'running update',
  'asking update',
  'asking join',
  'unapproved replacement',
];

export function drawStory(seed) {
  const random = randomOf('zone days', seed);
  const pick = (choices) => choices[Math.floor(random() * choices.length)];
  const between = (least, most) => least + Math.round(random() * (most - least) * 10) / 10;
  const size = pick([
    { borders: 1, directors: 1, workers: 1 },
    { borders: 1, directors: 1, workers: 1 },
    { borders: 1, directors: 1, workers: 2 },
    { borders: 1, directors: 3, workers: 3 },
    { borders: 2, directors: 3, workers: 6 },
  ]);
  const zone = {
    ...size,
    hasEtcdVolume: random() < 0.8,
    pool: pick(['plain', 'plain', 'plain', 'data volumes', 'spot']),
    holdsData: random() < 0.35,
    selfReplace: {
      ...(random() < 0.2 && { most: 1 }),
      ...(random() < 0.3 && { window: 'daily 02:00-06:00' }),
      ...(random() < 0.2 && { restore: true }),
    },
  };
  const drawFault = (start, isFirst) => {
    const at = start + between(0, 12);
    if (!isFirst && random() < 0.45) {
      const kind = pick(WIDE_FAULTS);
      return {
        kind,
        at: at - between(0, 4),
        lasts: pick([4, 9, 20, 45, 180]),
        place: pick([0, 0, 1, 2]),
        role: pick(['border', 'director', 'worker']),
        leavesStopped: random() < 0.5,
      };
    }
    const role = pick(['border', 'director', 'worker']);
    const kind =
      role === 'worker' && zone.pool === 'spot' && random() < 0.4 ? 'is reclaimed' : pick(MACHINE_FAULTS);
    // The lowest worker node holds the data, and gets more than its share of the faults.
    return {
      kind,
      at,
      role,
      nth: pick([0, 0, 1, 2]),
      lasts: pick([3, 8, 30, Infinity, Infinity]),
      days: pick([0.5, 1.5, 2]),
    };
  };
  const drawEpisode = (start) => ({
    operation: { kind: pick(OPERATIONS), at: start + between(-3, 6) },
    faults: Array.from({ length: pick([2, 3]) }, (_, at) => drawFault(start + 5, at === 0)),
  });
  const episodes = [drawEpisode(10), drawEpisode(pick([240, 1_560]))];
  for (const { faults } of episodes)
    if (random() < 0.25)
      faults.push({
        kind: 'a user terminates an operation',
        at: faults[0].at + between(5, 9),
        nth: pick([0, 1]),
      });
  return { seed, zone, episodes };
}
