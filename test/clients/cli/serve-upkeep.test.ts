/** What keeps `serve` working as time passes: credentials expire, and roles change. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { getCallerIdentity } from '../../../planning/account/account.ts';
import { Notifier } from '../../../clients/notify/notifier.ts';
import { checkHealth, createCredentialsCheck } from '../../../clients/serve/health.ts';
import { withServerAws } from '../../../connections/aws.ts';
import { InvalidInput } from '../../../domain/errors.ts';
import { signIn } from '../../activities/aws-sessions.ts';
import { startCloud } from '../../activities/emulator.ts';
import { ACCOUNT, ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { until } from '../../waiting.ts';
import { createTestUser } from './cli.ts';
import { SECRET, WebhookReceiver } from './webhook-receiver.ts';

const cloud = await startCloud();
after(() => cloud.stop());
const contextOf = (aws) => ({
  name: 'prod',
  aws: { region: REGION, endpoint: cloud.front.url, ...aws },
  store: { bucket: 'store' },
  environment: { name: 'prod' },
});

test('rejected credentials fail the health check and are notified, until their file is renewed', async (t) => {
  const file = (process.env.AWS_SHARED_CREDENTIALS_FILE = join(createTestUser(t).folder, 'credentials'));
  const write = (id) =>
    writeFileSync(file, `[ops]\naws_access_key_id=${id}\naws_secret_access_key=${ADMIN.secretAccessKey}\n`);
  const context = contextOf({ profile: 'ops' });
  const check = createCredentialsCheck(context, 0);
  const temporal = { connection: { withDeadline: async () => ({}) } };
  const isHealthy = async () => (await checkHealth(temporal, () => [], await check())).healthy;
  write('AKIAGONE');
  assert.equal(await isHealthy(), false);
  const { settings: webhook, received } = await WebhookReceiver.open(t);
  const receivers = [
    { name: 'hook', webhook, events: ['failed'], key: Buffer.from(SECRET.slice(6), 'base64') },
  ];
  const stop = new AbortController();
  const running = withServerAws(context, (aws) =>
    new Notifier({ session: { context }, aws, receivers, log: () => {} }).run(stop.signal),
  );
  const { body } = await until('a notification', 30, async () => received[0]).finally(() => stop.abort());
  await running;
  assert.match(body.text, /AWS credentials do not work/);
  write(ADMIN.accessKeyId);
  assert.equal(await isHealthy(), true);
});

test("a server uses the aws worker's role if it may assume it", async () => {
  await signIn(cloud, 'alice');
  const arnWith = async (role) => {
    const roles = { aws: `arn:aws:iam::${ACCOUNT}:role/${role}` };
    return (await withServerAws(contextOf({ credentials: { ...ADMIN }, roles }), getCallerIdentity)).arn;
  };
  assert.match(await arnWith('platform'), /assumed-role\/platform/);
  assert.match(await arnWith('closed'), /:user\//);
});

test('an error in the credentials of a context does not print them', () => {
  const issue = { path: 'aws.credentials.sessionToken', value: 'FwoGZXIvYXdz', expected: 'no such key' };
  assert.doesNotMatch(new InvalidInput('the context', [issue]).message, /FwoG/);
});
