/** Overlapping operations, answers and faults, drawn from the seed, on a zone that has every feature on. */
import { test } from 'node:test';
import { seed } from '../sampling.ts';
import { inventory } from './cli.ts';
import { checkBackupsContinue, checkNothingIsLeft } from './game-day/checker.ts';
import { transcript, ZONE } from './game-day/commands.ts';
import { serve, setUpAccount, tearDown } from './game-day/control-plane.ts';
import { complete } from './game-day/operator.ts';
import { Day, drawRounds, play } from './game-day/rounds.ts';

test(`game day ${seed}`, async (t) => {
  t.after(tearDown);
  try {
    await setUpAccount();
    await serve();
    const [day, before] = [new Day(), await inventory()];
    await day.begin();
    const wanted = new RegExp(process.env.ZONEWRIGHT_ROUNDS ?? '');
    for (const round of drawRounds(day)) if (wanted.test(Object.values(round).join())) await play(day, round);
    await checkBackupsContinue();
    await complete(day, `zone destroy ${ZONE}`);
    await checkNothingIsLeft(before);
  } catch (cause) {
    throw new Error(`Seed ${seed} failed after these steps:\n${transcript.join('\n')}`, { cause });
  }
});
