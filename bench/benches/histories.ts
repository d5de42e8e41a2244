import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

const FOLDER = join(import.meta.dirname, '../../test/fixtures/histories');
const SUFFIX = '-completed.json';

export const histories: Bench = {
  name: 'histories',
  what: 'Events and activities in the newest recorded history of each operation',
  run() {
    const figures = new Measurements();
    const byRelease = globSync(`*/*${SUFFIX}`, { cwd: FOLDER }).toSorted(
      new Intl.Collator('en', { numeric: true }).compare,
    );
    const newest = new Map(byRelease.map((file) => [basename(file, SUFFIX), file]));
    for (const [group, file] of newest) {
      const { events } = JSON.parse(readFileSync(join(FOLDER, file), 'utf8')) as { events: object[] };
      const activities = events.filter((event) => 'activityTaskScheduledEventAttributes' in event);
      figures.add('events', events.length, { unit: 'events', group });
      figures.add('activities', activities.length, { unit: 'calls', group });
    }
    return Promise.resolve(figures.all());
  },
};
