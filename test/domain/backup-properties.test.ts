/** Backups through generated months of bad events, and through a generated year of ordinary change. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY, HOUR } from '../../domain/durations.ts';
import { isExhaustive, seed } from '../sampling.ts';
import { BadMonths } from './backup-model/bad-months.ts';
import { diceOf, World } from './backup-model/world.ts';

const SEEDS = isExhaustive ? 1_000 : 8;

test(`in ${SEEDS} series of bad events, no needed backup is deleted and no false health is reported`, async () => {
  for (let at = 0; at < SEEDS; at++) await new BadMonths(Number(seed) + at).play();
});

const PREVIEW = {
  secrets: 6,
  configmaps: 8,
  deployments: 4,
  persistentvolumeclaims: 2,
  ingress: 2,
  'example.com/databases': 2,
};

/** What Jobs, Events, autoscalers, operators and preview environments do between two backups. */
function changeOrdinarily({ cluster: { objects, namespaceTimes }, bucket: { now } }, dice, day) {
  const nodes = 3 + dice.below(30);
  Object.assign(objects[''], { minions: nodes, 'karpenter.sh/nodeclaims': nodes });
  const isNight = now % DAY < 5 * HOUR && day >= 1;
  Object.assign(objects.shop, {
    pods: 3 * nodes,
    events: dice.below(200),
    jobs: dice.below(30),
    // The nightly Jobs have a ConfigMap each, and an unknown operator has work on some days.
    configmaps: 30 + dice.below(4) + (isNight ? dice.below(80) : 0),
    'example.com/exports': day % 7 > 3 ? 20 + dice.below(100) : 0,
    secrets: 40 + Math.round(day / 10 + 8 * Math.sin(day / 20)),
  });
  const previews = Object.keys(objects).filter((name) => name.startsWith('preview-'));
  // Pull requests are closed all week, and a clean-up deletes the rest at the weekend.
  const isWeekend = day % 7 >= 5;
  for (const name of previews.filter(() => isWeekend || dice.below(20) === 0)) {
    delete objects[name];
    delete namespaceTimes[name];
  }
  if (isWeekend || previews.length > 15) return;
  objects[`preview-${now}`] = PREVIEW;
  namespaceTimes[`preview-${now}`] = now;
}

test('a year of ordinary change fails no run, and the number of backups stays bounded', async () => {
  const world = new World({ zone: 'zone03' });
  const dice = diceOf(seed);
  const start = world.bucket.now;
  const after = (isExhaustive ? 1 : 6) * HOUR;
  let restores = 0;
  for (let day = 0; day < 365; day = (world.bucket.now - start) / DAY) {
    changeOrdinarily(world, dice, day);
    assert.deepEqual((await world.backUp({ after })).problems, [], `day ${day}`);
    // The default rules keep 38 backups. Deleted namespaces keep some for a day, and a restore pins up to four.
    assert.ok(world.stored.length <= 44 + 4 * restores, `${world.stored.length} backups on day ${day}`);
    if (day < 80 * (restores + 1)) continue;
    await world.restoreZone(dice.oneOf(world.stored.slice(-3)), { hasSafetyBackup: restores++ % 2 === 0 });
  }
});
