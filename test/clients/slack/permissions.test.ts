import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { webApi } from '@slack/bolt';
import { SlackPermissions } from '../../../clients/slack/permissions.ts';
import { policySchema } from '../../../clients/slack/policy.ts';
import { CHANNEL, SlackStandIn } from './stand-in.ts';

async function open(t: TestContext) {
  const slack = await SlackStandIn.open();
  t.after(() => slack.close());
  slack.groups.set('S0PLATFORM', ['U0BOB']);
  const policy = policySchema.parse({
    channel: CHANNEL,
    rules: [
      { groups: ['S0DELETED'], start: ['BakeAmi'] },
      { users: ['U0ALICE'], groups: ['S0PLATFORM'], start: ['*'] },
    ],
  });
  const client = new webApi.WebClient(slack.token, {
    slackApiUrl: `${slack.url}/api/`,
    rejectRateLimitedCalls: true,
    retryConfig: { retries: 0 },
  });
  const logged: string[] = [];
  return { slack, logged, permissions: new SlackPermissions(policy, client, (line) => logged.push(line)) };
}

test('a user who is listed by id needs no user group', async (t) => {
  const { slack, permissions } = await open(t);
  slack.errors.set('usergroups.users.list', 'plan_upgrade_required');
  await permissions.mustBeListed('U0ALICE');
  await permissions.mustBeAllowed('U0ALICE', 'start', 'BakeAmi');
  assert.deepEqual(slack.calls, []);
});

test('a group that cannot be read affects only the requests that depend on it', async (t) => {
  const { slack, logged, permissions } = await open(t);
  await Promise.all([
    permissions.mustBeListed('U0BOB'),
    permissions.mustBeAllowed('U0BOB', 'start', 'BakeAmi'),
  ]);
  await assert.rejects(permissions.mustBeAllowed('U0EVE', 'start', 'NodeJoin'), /You may not start NodeJoin/);
  await assert.rejects(
    permissions.mustBeAllowed('U0EVE', 'start', 'BakeAmi'),
    /user group "S0DELETED" cannot be read/,
  );
  assert.equal(slack.calls.length, 2, 'each group is looked up once');
  assert.match(logged.join('\n'), /^warning: Cannot read Slack user group "S0DELETED": .*no_such_subteam$/);
  slack.groups.set('S0DELETED', []);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 11_000 });
  await assert.rejects(permissions.mustBeListed('U0EVE'), /You may not use zonewright from Slack/);
});

test('a rate-limited group is looked up again only after Retry-After', async (t) => {
  const { slack, permissions } = await open(t);
  const ask = (): Promise<void> => permissions.mustBeAllowed('U0BOB', 'start', 'NodeJoin');
  slack.limits.set('usergroups.users.list', 30);
  await assert.rejects(ask(), /cannot be read/);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 20_000 });
  await assert.rejects(ask(), /cannot be read/);
  t.mock.timers.tick(11_000);
  await ask();
  assert.equal(slack.calls.length, 2);
});
