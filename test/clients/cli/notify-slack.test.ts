/** Tests the messages that `zonewright notify` sends to a Slack incoming webhook, whose URL is a secret. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import type { Notification } from '../../../clients/notify/notification.ts';
import { sendTestNotifications } from '../../../clients/notify/send-test.ts';
import { sendNotification } from '../../../clients/notify/send.ts';
import { readNotificationReceivers } from '../../../clients/notify/settings.ts';

const QUESTION: Notification = {
  id: 'one',
  event: 'question',
  at: '2026-02-01T12:00:00.000Z',
  environment: 'prod',
  text: 'NodeJoin of zone03 asks: go on without <!channel> & co?',
  details: ['asks: go on without <!channel> & co?', 'you can: decide <skip>'],
  zone: 'zone03',
  operation: {
    operation: 'join-zone03-01a2',
    id: 'join-zone03',
    runId: '01a2',
    type: 'NodeJoin',
    state: 'blocked',
    startedAt: '2026-02-01T11:00:00.000Z',
  },
  link: 'https://temporal.example.com/namespaces/prod/workflows/join-zone03/01a2',
};

test('a Slack notification has the text, the operation and its link, and escapes mentions', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-slack-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const received: unknown[] = [];
  const statuses = [200, 200, 404];
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      received.push([request.method, request.url, request.headers['content-type'], body]);
      response.writeHead(statuses.shift() ?? 500).end('ok');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const settings = join(folder, 'notify.yaml');
  const secret = join(folder, 'url');
  writeFileSync(settings, 'receivers: { team: { slack: { secret: TEAM_SLACK_URL } } }');
  writeFileSync(secret, `http://127.0.0.1:${port}/services/T/B/hidden\n`);

  const receivers = await readNotificationReceivers(settings, { TEAM_SLACK_URL_FILE: secret });
  const [team] = receivers;
  assert.ok(team);
  await sendNotification(team, QUESTION);
  assert.deepEqual(await sendTestNotifications(receivers, 'prod'), [{ name: 'team' }]);
  const texts = [
    '*prod*: NodeJoin of zone03 asks: go on without &lt;!channel&gt; &amp; co?\n' +
      '  you can: decide &lt;skip&gt;\n' +
      `\`join-zone03\` · <${QUESTION.link}|Temporal UI>`,
    '*prod*: Test notification for "team": no action is needed',
  ];
  const request = ['POST', '/services/T/B/hidden', 'application/json'];
  assert.deepEqual(
    received,
    texts.map((text) => [...request, { text, parse: 'none', link_names: false }]),
  );
  assert.deepEqual(await sendTestNotifications(receivers, 'prod'), [
    { name: 'team', error: 'the server responded with HTTP 404' },
  ]);
});
