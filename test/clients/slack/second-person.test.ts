/** Starts from Slack under an approval policy, with the bot's real commands and the product's workers. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { explainOperation } from '../../../clients/runs/explain.ts';
import { ACCOUNT } from '../../sandbox/aws-proxy-fixture.ts';
import { SlackEnvironment } from './environment.ts';
import { RealBot, sectionsText } from './real-bot.ts';
import { labelsOf } from './stand-in.ts';

const ALICE = 'U0ALICE';
const BOB = 'U0BOB';

let environment: SlackEnvironment;
let bot: RealBot;
before(async () => {
  environment = await SlackEnvironment.open({
    people: { bot: { aws: `arn:aws:iam::${ACCOUNT}:user/sandbox-admin`, may: 'view' } },
    approvals: {
      rules: [{ who: [`slack:${ALICE}`, `slack:${BOB}`], start: ['*'], approve: ['*'] }],
      secondPerson: [{ operations: ['*'] }],
      slack: { bots: ['bot'] },
    },
  });
  const rules = [{ users: [ALICE, BOB], start: ['*'], decide: ['*'], allowDestructive: true }];
  await environment.startWorkers('workflows,aws,pki,keeper');
  bot = await RealBot.open({ rules }, environment.env);
});
after(async () => {
  try {
    await bot?.close();
  } finally {
    await environment?.close();
  }
});

test('a start becomes a question in the channel, which only a second person can approve', async () => {
  const id = 'join-zone03-worker-2';
  assert.match(sectionsText(await bot.click(await bot.send('node join zone03'), 'Start')), /^Started/);
  const asking = await bot.channelMessage(id, (message) => labelsOf(message).includes('Approve'));
  assert.match(sectionsText(asking), /needs a second person/);
  assert.match(
    await bot.answer(id, 'Approve', 'mine', ALICE),
    /started this operation, and .* needs a second person/,
  );
  assert.doesNotMatch(await bot.answer(id, 'Approve', 'reviewed', BOB), /no_entry/);
  const { explanation } = await explainOperation(environment.temporal.client, id);
  assert.partialDeepStrictEqual(explanation, {
    actor: `slack:${ALICE}`,
    verified: true,
    decisions: [{ actor: `slack:${BOB}`, choice: 'approve', verified: true }],
  });
});

test('schedules and retention rules, which no workflow checks, cannot be changed from Slack', async () => {
  for (const command of ['op clean-up --remove --every 24h', 'etcd backup zone03 --keep-daily 0'])
    assert.match((await bot.send(command)).text, /Cannot use --\S+ from Slack: .* has an approval policy/);
});
