import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { ToyOperations } from '../cli/toy-operations.ts';
import { killBots, startBot, type BotProcess } from './bot-process.ts';
import { CHANNEL, labelsOf, SlackStandIn } from './stand-in.ts';
import { eventually, untilValue } from '../../waiting.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-slack-serve-'));

let toys: ToyOperations;
let slack: SlackStandIn;
before(async () => {
  [toys, slack] = await Promise.all([ToyOperations.open(), SlackStandIn.open()]);
  const policy = { channel: CHANNEL, rules: [{ users: ['U0ALICE'], decide: ['*'] }] };
  writeFileSync(join(folder, 'policy.yaml'), JSON.stringify(policy));
  writeFileSync(join(folder, 'token'), `${slack.token}\n`);
  writeFileSync(join(folder, 'secret'), slack.signingSecret);
});
after(async () => {
  killBots();
  await Promise.all([toys.close(), slack.close()]);
  rmSync(folder, { recursive: true });
});

const serve = (more: Record<string, string> = {}): Promise<BotProcess> =>
  startBot(slack, {
    ...toys.env,
    SLACK_BOT_TOKEN_FILE: join(folder, 'token'),
    SLACK_SIGNING_SECRET_FILE: join(folder, 'secret'),
    ZONEWRIGHT_SLACK_POLICY: join(folder, 'policy.yaml'),
    ...more,
  });

test('a bot that is killed and restarted updates its existing message', async () => {
  const first = await serve();
  const health = await fetch(`${slack.botUrl}/healthz`);
  assert.equal(health.status, 200);
  const run = await toys.start({ approval: true });
  await untilValue(
    () => slack.board.map(labelsOf).flat(),
    (labels) => labels.includes('Approve'),
  );
  first.child.kill('SIGKILL');
  await once(first.child, 'exit');
  await run.handle.executeUpdate('decide', {
    args: [{ actor: 'carol', reason: '', question: 'approve', choice: 'approve' }],
  });
  await run.handle.result();
  const second = await serve();
  const [message, ...others] = slack.board;
  await untilValue(
    () => message?.metadata?.event_payload['ended'],
    (ended) => ended === true,
  );
  assert.deepEqual(others, []);
  second.child.kill('SIGTERM');
  const [code] = (await once(second.child, 'exit')) as [number];
  assert.equal(code, 0);
  for (const { output } of [first, second]) {
    assert.ok(!output().includes(slack.token) && !output().includes(slack.signingSecret));
  }
});

test('an invalid token makes the bot exit with 2, and is not printed', async () => {
  const { child, output } = await serve({ SLACK_BOT_TOKEN_FILE: '', SLACK_BOT_TOKEN: 'xoxb-wrong-token' });
  if (child.exitCode === null) await once(child, 'exit');
  assert.equal(child.exitCode, 2, output());
  assert.match(
    output(),
    /error: Cannot use Slack channel "C0OPERATIONS"\n {2}expected: a valid bot token.*\n {2}because: .*invalid_auth/s,
  );
  assert.ok(!output().includes('xoxb-wrong-token'));
});

test('in Socket Mode the bot connects through SLACK_API_URL, and exits with 2 if its app token is invalid', async () => {
  const [good, bad] = await Promise.all([
    serve({ SLACK_APP_TOKEN: slack.appToken, SLACK_SIGNING_SECRET_FILE: '' }),
    serve({ SLACK_APP_TOKEN: 'xapp-wrong-token' }),
  ]);
  assert.equal(bad.child.exitCode, 2, bad.output());
  assert.match(
    bad.output(),
    /error: Cannot connect to Slack in Socket Mode\n.*connections:write.*invalid_auth/s,
  );
  assert.ok(!bad.output().includes('xapp-wrong-token'));
  await eventually(() => assert.equal(slack.socket.connections, 2, good.output()));
  assert.equal((await fetch(`${slack.botUrl}/healthz`)).status, 200);
  good.child.kill('SIGTERM');
  assert.deepEqual(await once(good.child, 'exit'), [0, null]);
});

test('with a proxy configured, the bot exits although Slack leaves TCP open', async () => {
  // Loopback bypasses the proxy, but the connections use the dispatcher that a proxy needs.
  const { child } = await serve({ SLACK_APP_TOKEN: slack.appToken, HTTPS_PROXY: slack.url });
  child.kill('SIGTERM');
  await eventually(() => assert.equal(child.exitCode, 0), 10);
});
