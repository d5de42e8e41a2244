/** Rolls a service on sandbox machines from Slack, and answers the rolls' questions with buttons. */
import assert from 'node:assert/strict';
import { basename, dirname } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { Explanation } from '../../domain/explain.ts';
import { RealBot, sectionsText } from '../clients/slack/real-bot.ts';
import { good, json, run, USER_ENV } from '../system/cli.ts';
import type { Machine } from '../system/machines.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import { instances, removeAll, ROLL, versionFile } from './web-service.ts';

const ALICE = 'U0ALICE';
const BOB = 'U0BOB';

suite('a service is operated from Slack', { timeout: 900_000 }, () => {
  let border: Machine;
  let bot: RealBot;
  before(async () => {
    border = (await sharedZone()).get('border-0')!;
    const rules = [
      { users: [ALICE], start: ['ApplyServices', 'RollingServiceUpdate'] },
      { users: [BOB], decide: ['RollingServiceUpdate'] },
    ];
    bot = await RealBot.open({ files: dirname(versionFile('v1')), rules }, USER_ENV);
  });
  after(async () => {
    // A test that fails can leave its roll waiting for an answer.
    await run('op', 'abort', ROLL, '--reason', 'the test has ended', '--yes');
    await bot.close().finally(() => removeAll(border));
  });

  const start = async (command: string): Promise<void> =>
    assert.match(sectionsText(await bot.click(await bot.send(command), 'Start')), /^Started/);
  const served = async (): Promise<string> =>
    (await fetch(`http://${border.publicIp}/web`, { headers: { host: 'any.example.com' } })).text();
  const explainRoll = async (): Promise<Explanation> =>
    (await json<{ explanation: Explanation }>('op', 'explain', ROLL)).explanation;

  test("a services file in the bot's folder is applied", async () => {
    await start(
      `service apply ${basename(versionFile('v1'))} --zone ${ZONE} --only web --soak 1s --on-failure roll-back`,
    );
    await good('op', 'show', `services-${ZONE}`, '--follow', '--wait', '4m');
    assert.match(await served(), /^web v1 /);
  });

  test('a roll waits for approval in the channel, and runs when a colleague clicks Approve', async () => {
    await start(`service roll ${ZONE} web --file ${basename(versionFile('v2'))} --soak 1s --ask`);
    assert.match(
      await bot.answer(ROLL, 'Approve', 'mine', ALICE),
      /You may not control RollingServiceUpdate/,
    );
    assert.match(await served(), /^web v1 /);
    assert.doesNotMatch(await bot.answer(ROLL, 'Approve', 'looks good', BOB), /no_entry/);
    await good('op', 'show', ROLL, '--follow', '--wait', '4m');
    assert.match(await served(), /^web v2 /);
    const { actor, decisions } = await explainRoll();
    assert.equal(actor, `slack:${ALICE}`);
    assert.deepEqual(
      decisions.map((one) => [one.actor, one.choice, one.reason]),
      [[`slack:${BOB}`, 'approve', 'looks good']],
    );
  });

  test('a roll to a missing image asks what to do, and is undone by a click on Roll back', async () => {
    const before = await instances();
    await start(`service roll ${ZONE} web --image zonewright.dev/nowhere:1 --give-up 20s --on-failure ask`);
    assert.doesNotMatch(await bot.answer(ROLL, 'Roll back', 'wrong image', BOB), /no_entry/);
    const { stdout } = await run('op', 'show', ROLL, '--follow', '--wait', '4m', '--json');
    assert.match(stdout, /everything was undone/);
    await bot.channelMessage(ROLL, ({ metadata }) => metadata?.event_payload['ended'] === true);
    assert.equal(await instances(), before);
    assert.match(await served(), /^web v2 /);
  });
});
