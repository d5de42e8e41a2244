import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { buildReport } from '../../domain/self-test/report.ts';
import { expectVersion, withoutFailedRequests } from '../../clients/self-test/service.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { planProbeBeforeBake } from '../../domain/plans/zone/proxy-probe.ts';
import { probeUserData } from '../../machine/probe-user-data.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { untilValue } from '../waiting.ts';
import { createTestUser, useTemporal, zonewright } from './cli/cli.ts';

/** Puts the text into every input of a report that can hold text. */
function reportWith(text: string) {
  const message = `${text} AccessDenied: ${text} is not authorized to perform: iam:PassRole on ${text}`;
  const error = Object.assign(new Error(message, { cause: text }), { name: text, details: { text } });
  const stages = [
    { stage: 'BakeAmi', result: 'failed', ms: 1_600, error, text },
    { stage: 'clean-up', result: 'failed', ms: 0, error: text },
    { stage: text, result: 'passed', ms: 0 },
  ];
  return buildReport(
    { stages, requests: { sent: 3, failed: 1, text }, text },
    { region: text, endpoint: text, profile: text },
  );
}

test('no account id, name, address or free text changes the report', () => {
  for (const text of [
    '123456789012',
    'arn:aws:iam::123456789012:user/alice',
    'alice@example.com',
    '192.0.2.7',
    'zone15.prod.example.com',
    'us-acme-1',
    'us-east-123456789012',
    'us-east-1\nacme',
    'AcmeLimitExceeded',
    'ec2:Acme',
    'constructor',
    'the password is swordfish',
  ])
    assert.deepEqual(reportWith(text), reportWith(''), text);
});

test('the report has only the listed fields', () => {
  const { zonewright: version, kubernetes, stages, ...rest } = reportWith('eu-central-1');
  assert.match(`${version} ${kubernetes}`, /^[\d.]+ [\d.]+$/);
  assert.deepEqual(rest, {
    passed: false,
    region: 'eu-central-1',
    customEndpoint: true,
    requests: { sent: 3, failed: 1 },
  });
  const failure = { type: 'other', awsErrors: ['AccessDenied'], awsActions: ['iam:PassRole'] };
  assert.deepEqual(stages.slice(0, 2), [
    { stage: 'BakeAmi', result: 'failed', seconds: 2, failure },
    { stage: 'CreateZone', result: 'not run', seconds: 0 },
  ]);
});

async function borderThatAnswers(t, answer: (nth: number) => [number, string]) {
  let requests = 0;
  const server = createServer((_, response) => {
    const [status, body] = answer(++requests);
    response.writeHead(status).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return { address: '127.0.0.1', port: server.address().port, domain: 'zone15.test' };
}

test('a restore fails if one instance still runs the later version', async (t) => {
  const border = await borderThatAnswers(t, (nth) => [200, nth % 2 ? 'first' : 'second']);
  await assert.rejects(expectVersion(border, 'first', t.signal, 500), /answered "second"; expected "first"/);
});

test('one failed request fails an operation that succeeded', async (t) => {
  const border = await borderThatAnswers(t, (nth) => [nth === 2 ? 503 : 200, 'first']);
  const counts = { sent: 0, failed: 0 };
  await assert.rejects(
    withoutFailedRequests(border, counts, () => untilValue(() => counts.sent > 2)),
    /status 503/,
  );
  assert.equal(counts.failed, 1);
});

test("a builder's deadline fits into EC2's user data, even with the longest bucket name", () => {
  const digest = 'a'.repeat(64);
  const bake = {
    bakeId: 'b'.repeat(32),
    region: 'ap-southeast-2',
    bucket: 'c'.repeat(63),
    digest,
    archiveSha256: digest,
  };
  assert.match(
    bakeUserData({ ...bake, expiresAt: '2033-05-18T03:33:20.000Z' }),
    /bootcmd:[^]* -ge 2000000000 /,
  );
  assert.doesNotMatch(bakeUserData(bake), /bootcmd/);
});

test("the probe of the zone proxy has its bake's deadline", () => {
  const content = {
    region: 'eu-central-1',
    recipe: { instanceType: 't3.small' },
    expiresAt: '2033-05-18T03:33:20.000Z',
  };
  const { steps } = planProbeBeforeBake(
    { content, bucket: 'store' },
    { address: 'proxy.test:7234' },
    probeUserData,
  );
  assert.match(steps.at(-1).plan.userData, /bootcmd:[^]* -ge 2000000000 /);
});

test('bad options and a missing control plane are refused with the remedy', async (t) => {
  const { env, folder } = createTestUser(t);
  useTemporal(env, `127.0.0.1:${await findFreeLocalPort()}`);
  for (const [flags, expected, message] of [
    [['--deadline', '3d'], 2, /--deadline "3d"[^]*from 1m to 10h/],
    [['--report', join(folder, 'missing/report.json')], 2, /Cannot write the report/],
    [['--plan'], 3, /"zonewright control-plane up" or "zonewright serve"/],
  ]) {
    const { code, stderr } = await zonewright(['aws', 'self-test', ...flags], { env });
    assert.match(stderr, message);
    assert.equal(code, expected);
  }
});
