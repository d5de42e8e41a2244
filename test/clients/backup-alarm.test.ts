/** Follows an overdue backup from the health report of `serve`, through the machine's role and CloudWatch, to the email. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CloudWatch } from '@aws-sdk/client-cloudwatch';
import { CreateRoleCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { changeAlertEmail } from '../../clients/control-plane/alerts.ts';
import { publishAlarmMetrics } from '../../clients/control-plane/instance/alarm-metrics.ts';
import { healthOf } from '../../clients/control-plane/instance/serve-process.ts';
import { checkHealth } from '../../clients/serve/health.ts';
import { controlPlanePolicy } from '../../domain/iam/control-plane-policy.ts';
import {
  ACCOUNT,
  clientSettings,
  instanceCredentials,
  REGION,
  startAwsProxy,
  TRUSTS_ACCOUNT,
} from '../sandbox/aws-proxy-fixture.ts';

const EMAIL = 'ops@example.com';
const ALARM = 'zonewright-backup-overdue';
const OVERDUE = [{ zone: 'prod', text: 'the newest proven backup of prod is 3 h old' }];

test('a backup that is overdue for ten minutes sends one email, and the next backup another', async (t) => {
  await using front = await startAwsProxy();
  const RoleName = 'machine';
  const PolicyDocument = JSON.stringify(
    controlPlanePolicy({ region: REGION, accountId: ACCOUNT, bucket: 'store' }),
  );
  await front.iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: TRUSTS_ACCOUNT }));
  await front.iam.send(new PutRolePolicyCommand({ RoleName, PolicyName: 'own', PolicyDocument }));
  const cloudWatch = new CloudWatch(clientSettings(front, instanceCredentials(front, RoleName)));
  t.after(() => cloudWatch.destroy());
  const control = async (path: string, body: unknown) =>
    assert.ok(
      (await fetch(`${front.url}/_sandbox/${path}`, { method: 'POST', body: JSON.stringify(body) })).ok,
    );
  const context = { aws: { region: REGION, endpoint: front.url } };
  await changeAlertEmail({ context, aws: front, caller: { accountId: ACCOUNT } }, undefined, EMAIL);
  await control('email/confirm', EMAIL);

  /** Reports once a minute, and returns the alarm's emails so far. Without `overdueBackups`, `serve` is down. */
  async function pass(minutes: number, overdueBackups?: typeof OVERDUE) {
    const report = await checkHealth(undefined, () => [], 'valid', { overdueBackups });
    const endpoint = t.mock.method(globalThis, 'fetch', async () => Response.json(report));
    const health = await healthOf({ status: { state: overdueBackups ? 'ready' : 'down', restarts: 0 } });
    endpoint.mock.restore();
    for (let minute = 0; minute < minutes; minute += 1) {
      await publishAlarmMetrics(cloudWatch, health);
      await control('alarms/skip-minutes', 1);
    }
    return (await front.get('email')).filter(({ subject }) => subject.includes(ALARM));
  }

  const { length: earlier } = await pass(10, []);
  assert.equal((await pass(9, OVERDUE)).length, earlier);
  const [email, ...more] = (await pass(1, OVERDUE)).slice(earlier);
  assert.deepEqual([email?.to, email?.subject, more], [EMAIL, `ALARM: "${ALARM}"`, []]);
  assert.match(email.body, /zonewright etcd backup ZONE/);
  assert.equal((await pass(15)).length, earlier + 1, 'an outage of "serve" does not clear the alarm');
  assert.deepEqual(
    (await pass(1, [])).slice(earlier + 1).map(({ subject }) => subject),
    [`OK: "${ALARM}"`],
  );
});
