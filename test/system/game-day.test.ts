/**
 * Plays rounds of releases, operations and faults on one zone, under `serve`, with an approval policy, payload encryption and a
 * replica. `game-day/model.ts` tracks the committed versions, the instance and machine counts, and the Secrets.
 *
 * - Clients send five requests a second to each service. No request may fail, unless the round states a cause and a maximum
 *   number. Every response must come from a committed version, or from a version that is being rolled out.
 * - Every operation must end as expected within 15 minutes. Urgent work must succeed before any other question is answered, and
 *   routine work may fail only if it was aborted or preempted, or lost a machine.
 * - After each round, EC2, Kubernetes, every border and the CLI's reports must match the model, and `zone drift` must find no
 *   difference.
 * - At the end, the schedule's backup must reach the replica, and a destruction must leave nothing.
 *
 * A failed round prints its steps as commands. The test then repairs the zone and goes on, and fails at its end. `--seed` repeats
 * the draws, but not their timing. To choose rounds, give `ZONEWRIGHT_ROUNDS` regular expressions for their titles, separated by
 * semicolons. Each expression selects one round, even if the seed would not draw it:
 *
 *     ZONEWRIGHT_ROUNDS='only border gets "op abort"; waves is paused, all spot nodes' npm run gate -- game-day --seed 7
 */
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
