/** The commands that only look, and pasted commands. `system/aws-guide` compares the replies with the CLI's output. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCommand } from '../../../clients/slack/commands.ts';
import { responseRefusal } from './limits.ts';
import { readCommands } from '../../../clients/cli/shared/read-commands.ts';
import { splitSlashCommand } from '../../../clients/slack/parse-command.ts';
import { approvalPolicySchema } from '../../../domain/approvals/policy.ts';
import { answerReadCommand } from '../../../clients/slack/read-requests.ts';
import { outputMessage } from '../../../clients/slack/replies.ts';
import { buildProgram } from '../../../clients/cli/program.ts';

const commands = readCommands(buildProgram());

test('a pasted command is read as if it had been typed', () => {
  const words = ['etcd', 'backup', 'zone01', '--cron', '*/5 * * * *', '--reason', 'a *bold* `step`'];
  for (const start of ['', 'zonewright ', '/zonewright ', '$ zonewright ', 'npx zonewright '])
    for (const mark of ['', '`', '*', '_', '```'])
      for (const space of [' ', '\u00A0', ' \\\n  ']) {
        const text = `${mark}${start}etcd${space}backup${mark} ${mark}zone01${mark} --cron "${words[4]}" --reason “${words[6]}”`;
        assert.deepEqual(splitSlashCommand(text), words, text);
      }
  assert.deepEqual(splitSlashCommand('```\nzonewright op explain roll-zone01-web\n```'), [
    'explain',
    'roll-zone01-web',
  ]);
  assert.deepEqual(splitSlashCommand('zone plan _my_zone.yaml'), ['zone', 'plan', '_my_zone.yaml']);
});

test("a command cannot point the bot's credentials at another store", () => {
  for (const option of ['--store', '--store-endpoint'])
    assert.throws(() => parseCommand(commands, ['etcd', 'backups', 'zone01', option, 'x']), /has no option/);
});

test('a confined user sees in Slack what they see in the CLI', async () => {
  const rules = [{ who: ['dana'], services: ['hello'], zones: ['zone01'] }];
  const context = {
    people: { dana: { may: 'none' } },
    approvals: approvalPolicySchema.parse({ rules, slack: { users: { UDANA: 'dana' } } }),
  };
  const quiet = commands.map((one) => ({ ...one, read: async () => 'shown' }));
  const send = (text, user = 'UDANA') =>
    answerReadCommand(context, user, parseCommand(quiet, text.split(' ')));
  assert.equal((await send('service show zone01 hello')).text, 'shown');
  assert.equal((await send('zone health zone01', 'UOTHER')).text, 'shown');
  for (const text of [
    'service show zone02 hello',
    'service list',
    'zone health zone01',
    'etcd backups zone01',
  ])
    await assert.rejects(send(text), /does not let dana/);
});

test('output that is too long for Slack is cut, and says so', () => {
  const message = outputMessage('a <backup> & more\n'.repeat(20_000));
  assert.equal(responseRefusal(message), undefined);
  assert.match(message.blocks.at(-1).text.text, /too long/);
});
