/** Short ways to tell a story of backups, and to ask what is kept and reported. */
import { SHOP, World } from './world.ts';

export const ONLY_NEWEST = { last: 0, hourly: 0, daily: 0, weekly: 0 };
export const kindsOf = ({ problems }) =>
  problems.map(({ kind, backup }) => `${kind} ${backup ?? ''}`.trim()).join(', ');

/** A world with the backup `b0`, whose rules keep only the newest backup. `run` takes a backup and returns its problems. */
export async function begin({ shop = SHOP, isOldRelease = false, ...settings } = {}) {
  const world = Object.assign(new World({ rules: ONLY_NEWEST, ...settings }), { isOldRelease });
  world.cluster.objects.shop = { ...shop };
  const run = async (changes = {}, options = {}) => {
    Object.assign((options.cluster ?? world.cluster).objects.shop, changes);
    return kindsOf(await world.backUp(options));
  };
  await run();
  return {
    world,
    run,
    first: world.backups.get('b0'),
    kept: () => world.stored.map(({ name }) => name).join(' '),
    latest: async () => (await world.assess()).latest.backup,
    problems: async () => kindsOf(await world.assess()),
    deleteSnapshot: (name) => world.bucket.objects.delete(world.backups.get(name).record.key),
  };
}
