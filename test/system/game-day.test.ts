/** Releases, operations and faults, drawn from the seed, on a zone under load. docs/develop/testing.md describes the day. */
import { test } from 'node:test';
import { seed } from '../sampling.ts';
import { inventory } from './cli.ts';
import { checkBackupsContinue, checkNothingIsLeft } from './game-day/checker.ts';
import { transcript, ZONE } from './game-day/commands.ts';
import { serve, setUpAccount, tearDown } from './game-day/control-plane.ts';
import { Day } from './game-day/day.ts';
import { complete } from './game-day/operator.ts';
import { drawRounds } from './game-day/rounds.ts';

test(`game day ${seed}`, async (t) => {
  const rounds = drawRounds(process.env.ZONEWRIGHT_ROUNDS);
  const day = new Day();
  t.after(() => day.clients.stop().finally(tearDown));
  try {
    await setUpAccount();
    await serve();
    const before = await inventory();
    await day.begin();
    for (const round of rounds) {
      await t.test(round.title, () => day.play(round));
      await day.recoverIfFailed();
    }
    await checkBackupsContinue();
    await day.end();
    await complete(day, `zone destroy ${ZONE}`);
    await checkNothingIsLeft(before);
  } catch (cause) {
    throw new Error(`Seed ${seed} stopped after these steps:\n${transcript.join('\n')}`, { cause });
  }
});
