import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parse } from 'yaml';
import { policySchema } from '../../../clients/slack/policy.ts';
import { slackSettings } from '../../../clients/slack/settings.ts';
import { escapeMrkdwn } from '../../../clients/mrkdwn.ts';
import { truncateEscaped, encodeSlackPayload } from '../../../clients/slack/text.ts';
import { splitSlashCommand } from '../../../clients/slack/parse-command.ts';
import { zonewright } from '../cli/cli.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-slack-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const file = (name: string, content: string): string => {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
};
const POLICY = file(
  'policy.yaml',
  'channel: C012AB3CD\nrules:\n  - users: [U012AB3CD]\n    start: [BakeAmi]\n',
);
const good = { SLACK_BOT_TOKEN: 'xoxb-1', SLACK_SIGNING_SECRET: 's3cret', ZONEWRIGHT_SLACK_POLICY: POLICY };

test('secrets are read from variables or files, and an app token selects socket mode', () => {
  assert.deepEqual(slackSettings(good).delivery, { kind: 'http', port: 3000, signingSecret: 's3cret' });
  const fromFiles = slackSettings({
    SLACK_BOT_TOKEN_FILE: file('token', 'xoxb-2\n'),
    SLACK_APP_TOKEN_FILE: file('app', 'xapp-2\n'),
    ZONEWRIGHT_SLACK_POLICY: POLICY,
  });
  assert.equal(fromFiles.botToken, 'xoxb-2');
  assert.deepEqual(fromFiles.delivery, { kind: 'socket', appToken: 'xapp-2' });
});

test('a missing or invalid setting is named in the error', () => {
  const without = (name: string) => ({ ...good, [name]: undefined });
  assert.throws(() => slackSettings(without('SLACK_BOT_TOKEN')), /SLACK_BOT_TOKEN is not set/);
  assert.throws(() => slackSettings(without('SLACK_SIGNING_SECRET')), /SLACK_SIGNING_SECRET is not set/);
  assert.throws(
    () => slackSettings(without('ZONEWRIGHT_SLACK_POLICY')),
    /ZONEWRIGHT_SLACK_POLICY is not set/,
  );
  assert.throws(
    () => slackSettings({ ...good, ZONEWRIGHT_SLACK_PORT: 'http' }),
    /Cannot listen on port "http"/,
  );
  assert.throws(
    () => slackSettings({ ...good, SLACK_API_URL: 'slack-gov.com' }),
    /Cannot use SLACK_API_URL "slack-gov.com"/,
  );
  assert.throws(
    () => slackSettings({ ...good, SLACK_BOT_TOKEN_FILE: '/nowhere' }),
    /Cannot read "\/nowhere"/,
  );
});

test('an invalid policy is refused with the path of the error', () => {
  const cases: [string, RegExp][] = [
    ['channel: "#operations"\nrules: []', /channel.*id of a Slack channel/s],
    ['channel: C012AB3CD', /rules/],
    [
      'channel: C012AB3CD\nrules: [{users: [alice], start: ["*"]}]',
      /rules\[0\]\.users\[0\].*id of a Slack user/s,
    ],
    [
      'channel: C012AB3CD\nrules: [{users: [U012AB3CD], start: [BakeAMI]}]',
      /rules\[0\]\.start\[0\].*BakeAmi/s,
    ],
    ['channel: C012AB3CD\nrules: [{users: [U012AB3CD], approve: ["*"]}]', /approve/],
    ['channel: [', /line 1/],
  ];
  for (const [at, [content, expected]] of cases.entries()) {
    const policy = file(`bad-${at}.yaml`, content);
    assert.throws(() => slackSettings({ ...good, ZONEWRIGHT_SLACK_POLICY: policy }), expected, content);
  }
});

test('"slack serve" names a missing setting and exits with 2', async () => {
  const env = { ZONEWRIGHT_HOME: folder, SLACK_BOT_TOKEN: '', SLACK_BOT_TOKEN_FILE: '' };
  const { code, stderr } = await zonewright(['slack', 'serve'], { env });
  assert.equal(code, 2);
  assert.match(
    stderr,
    /^error: Cannot start the Slack bot: SLACK_BOT_TOKEN is not set\n {2}expected: the token/,
  );
});

test("Slack's formatting of entities, links, users and channels is decoded", () => {
  const reason = (text: string) => splitSlashCommand(`--reason ${text}`)[1];
  for (const [delivered, decoded] of [
    ['"R&amp;D needs &lt;5 min"', 'R&D needs <5 min'],
    ['<http://debian-12.example|debian-12.example>', 'debian-12.example'],
    ['<https://example.com/a?b&amp;c>', 'https://example.com/a?b&c'],
    ['<mailto:a@example.com|a@example.com>', 'a@example.com'],
    ['"as <@U012AB3CD|alice> says in <#C012AB3CD|ops>"', 'as @alice says in #ops'],
    ['"&amp;lt; stays"', '&lt; stays'],
  ] as const)
    assert.equal(reason(delivered), decoded);
  const value = { text: 'a <b> & "c"' };
  assert.doesNotMatch(encodeSlackPayload(value), /[&<>]/);
  assert.deepEqual(JSON.parse(encodeSlackPayload(value)), value);
  assert.equal(truncateEscaped(escapeMrkdwn('abc&'), 6), 'abc…');
});

const root = join(import.meta.dirname, '../../..');

test('the policy in the manual is valid', () => {
  const page = readFileSync(join(root, 'docs/control-plane/slack.md'), 'utf8');
  const blocks = [...page.matchAll(/```yaml\n(.*?)```/gs)].map(([, text = '']) => parse(text) as object);
  assert.ok(policySchema.parse(blocks.find((block) => 'channel' in block)).rules.length > 0);
});
