/** Tests `zonewright notify` with real operations, including failing receivers, quiet hours and a killed process. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { Notifier } from '../../../clients/notify/notifier.ts';
import { OUTBOX_KEY, type Outbox } from '../../../clients/notify/outbox.ts';
import { webhookSignature } from '../../../clients/notify/send.ts';
import { readNotificationReceivers } from '../../../clients/notify/settings.ts';
import { listOperations } from '../../../planning/runs/operations.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { readObjectText } from '../../../connections/zone-store.ts';
import { InvalidInput } from '../../../domain/errors.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { activeZone } from '../../domain/zone-fixtures.ts';
import { waitForQuestion, control } from '../../workflows/toy-runtime.ts';
import { runWithEnv } from './in-process.ts';
import { ToyOperations, type ToyRun } from './toy-operations.ts';
import { SECRET, WebhookReceiver } from './webhook-receiver.ts';
import { untilValue } from '../../waiting.ts';

const MAIN = join(import.meta.dirname, '../../../clients/cli/main.ts');
const SECOND = 1_000;
const folder = mkdtempSync(join(tmpdir(), 'zonewright-notify-'));
after(() => rmSync(folder, { recursive: true, force: true }));

function file(receivers: object): string {
  const path = join(mkdtempSync(join(folder, 'file-')), 'notify.yaml');
  writeFileSync(path, stringify({ receivers }));
  return path;
}

suite('notifications', () => {
  let toys: ToyOperations;
  let cloud: Cloud;
  before(async () => {
    [toys, cloud] = await Promise.all([ToyOperations.open(), startCloud()]);
  });
  after(() => Promise.all([toys.close(), cloud.stop()]));

  /** Creates an empty zone store, and returns the environment variables of a context that uses it. */
  async function createStore(name: string): Promise<Record<string, string>> {
    const bucket = await cloud.bucket(`notify-${name}`);
    toys.writeContext(toys.address, name, { aws: cloud.aws, store: { bucket } });
    return { ...toys.env, ZONEWRIGHT_CONTEXT: name, HOOK_SECRET: SECRET };
  }

  async function notifier(env: Record<string, string>, receivers: object) {
    Object.assign(process.env, env);
    const lines: string[] = [];
    const session = { client: toys.client, context: loadContext() };
    const options = {
      session,
      aws: cloud.clients,
      receivers: await readNotificationReceivers(file(receivers), env),
    };
    return { lines, one: new Notifier({ ...options, log: (line) => lines.push(line) }) };
  }

  /** Starts an operation that asks for approval, and waits until Temporal lists `questions` open questions in the zone. */
  async function startAsking(zone: string, questions = 1): Promise<ToyRun> {
    const run = await toys.start({ approval: true, zone });
    await waitForQuestion(run);
    await waitForQuestions(zone, questions);
    return run;
  }

  const waitForQuestions = (zone: string, questions: number) =>
    untilValue(
      () => listOperations(toys.client, { zone, limit: 10 }),
      (found) => found.filter(({ said }) => said?.question).length === questions,
    );

  const answer = async (run: ToyRun) => {
    const { id: question } = await waitForQuestion(run);
    await control(run, 'decide', { question, choice: 'approve' });
    await run.handle.result();
  };

  test('a webhook that fails twice gets the question on the third attempt, and not again', async (t) => {
    const hook = await WebhookReceiver.open(t, [503, 500]);
    const run = await startAsking('zone11');
    const { one, lines } = await notifier(await createStore('refused'), {
      pager: { webhook: hook.settings, zones: ['zone11'] },
    });
    const began = Date.now();
    const heard: number[] = [];
    for (const seconds of [0, 10, 15, 30, 45, 400, 800]) {
      await one.poll(began + seconds * SECOND);
      heard.push(hook.received.length);
    }
    assert.deepEqual(heard, [1, 1, 2, 2, 3, 3, 3]);
    const [first, , third] = hook.received;
    assert.ok(first && third);
    assert.equal(third.id, first.id);
    assert.equal(third.text, first.text);
    const { body } = third;
    assert.deepEqual([body.format, body.event, body.zone], ['notification/1', 'question', 'zone11']);
    assert.equal(body.operation?.id, run.id);
    assert.ok(body.question?.choices.includes('approve'));
    assert.match(body.link ?? '', /^https:\/\/temporal\.example\.com\/.*\/workflows\//);
    assert.match(
      lines.join('\n'),
      /^cannot notify "pager": the server responded with HTTP 503; will retry: ToyZone of zone11 asks: /,
    );
    await run.handle.terminate('enough');
    await waitForQuestions('zone11', 0);
    await one.poll(began + 900 * SECOND);
    const last = hook.received.at(-1)?.body;
    assert.deepEqual(
      [hook.received.length, last?.event, last?.operation?.state],
      [4, 'failed', 'terminated'],
    );
    assert.match(last?.text ?? '', /^ToyZone of zone11 has ended: terminated: .*enough/);
  });

  test('two notifiers send each notification only once', async (t) => {
    const hook = await WebhookReceiver.open(t);
    const run = await startAsking('zone12');
    const env = await createStore('two');
    const receivers = { pager: { webhook: hook.settings, zones: ['zone12'] } };
    const both = await Promise.all([notifier(env, receivers), notifier(env, receivers)]);
    for (const seconds of [0, 20]) {
      const now = Date.now() + seconds * SECOND;
      await Promise.all(both.map(({ one }) => one.poll(now)));
    }
    assert.equal(hook.received.length, 1);
    await run.handle.terminate();
  });

  test('a notification is held during quiet hours, and dropped if its condition clears', async (t) => {
    const team = await WebhookReceiver.open(t);
    const pager = await WebhookReceiver.open(t);
    const answered = await startAsking('zone13');
    const open = await startAsking('zone13', 2);
    const zones = ['zone13'];
    const { one } = await notifier(await createStore('quiet'), {
      team: {
        webhook: team.settings,
        zones,
        quietHours: { from: '22:00', to: '07:00', timeZone: 'Europe/Berlin' },
      },
      pager: { webhook: pager.settings, zones },
    });
    // Berlin is at UTC+1 in January.
    await one.poll(Date.parse('2035-01-10T21:30:00Z'));
    assert.deepEqual([team.received.length, pager.received.length], [0, 2]);
    await answer(answered);
    await waitForQuestions('zone13', 1);
    await one.poll(Date.parse('2035-01-11T05:59:00Z'));
    assert.equal(team.received.length, 0);
    await one.poll(Date.parse('2035-01-11T06:00:00Z'));
    assert.deepEqual(
      team.received.map(({ body }) => body.operation?.id),
      [open.id],
    );
    assert.equal(pager.received.length, 2);
    await open.handle.terminate();
  });

  test('an operation that misses its progress deadline is reported as stuck', async (t) => {
    const hook = await WebhookReceiver.open(t);
    const wait = { giveUpMs: 600 * SECOND, progressMs: SECOND };
    const run = await toys.start({ zone: 'zone10', wait }, (cloud) =>
      cloud.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: SECOND }),
    );
    await untilValue(
      () => listOperations(toys.client, { zone: 'zone10', limit: 10 }),
      ([found]) => found?.said?.state === 'blocked',
    );
    const { one } = await notifier(await createStore('stuck'), {
      a: { webhook: hook.settings, zones: ['zone10'] },
    });
    for (const minutes of [0, 1, 20]) await one.poll(Date.now() + minutes * 60 * SECOND);
    assert.deepEqual(
      hook.received.map(({ body }) => [body.event, body.text]),
      [
        [
          'blocked',
          'ToyZone of zone10 is stuck: waits for the toy to settle; last check: toy.settled: NotYet',
        ],
      ],
    );
    await run.handle.terminate();
  });

  test("a task queue without a worker is reported once, to the receivers of the queue's zone", async (t) => {
    const hook = await WebhookReceiver.open(t);
    const env = await createStore('queue');
    const Body = JSON.stringify({ ...activeZone({}), zone: 'zone14' });
    const Bucket = 'notify-queue';
    await cloud.clients.s3.send(new PutObjectCommand({ Bucket, Key: manifestKey('zone14'), Body }));
    const { one } = await notifier(env, { pager: { webhook: hook.settings, zones: ['zone14'] } });
    for (const minutes of [0, 2, 10]) await one.poll(Date.now() + minutes * 60 * SECOND);
    assert.deepEqual(
      hook.received.map(({ body }) => [body.event, body.queue?.queue]),
      [['no-worker', 'zonewright-zone-zone14']],
    );
  });

  test('a killed notifier loses no event and does not repeat acknowledged ones', async (t) => {
    const hook = await WebhookReceiver.open(t, ['silence']);
    const path = file({ pager: { webhook: hook.settings, zones: ['zone15'], events: ['question', 'done'] } });
    const env = await createStore('killed');
    const run = await startAsking('zone15');
    const first = serve(t, env, path);
    await heard(hook, 1);
    await kill(first);
    await answer(run); // No notifier is running now.
    const second = serve(t, env, path);
    await heard(hook, 3);
    await waitForEmptyOutbox('notify-killed');
    await kill(second);
    const third = serve(t, env, path);
    await (await toys.start({ zone: 'zone15' })).handle.result();
    await heard(hook, 4);
    third.kill('SIGTERM');
    assert.deepEqual(await once(third, 'exit'), [0, null]);
    const events = hook.received.map(({ body }) => body.event);
    assert.deepEqual(events.toSorted(), ['done', 'done', 'question', 'question']);
    assert.equal(
      new Set(hook.received.map(({ id }) => id)).size,
      3,
      'the question is resent with the same id',
    );
  });

  const waitForEmptyOutbox = (bucket: string) =>
    untilValue(
      async () => (await readObjectText(cloud.clients, bucket, OUTBOX_KEY)) ?? '',
      (text) =>
        Object.values((JSON.parse(text) as Outbox).events).every(({ to }) => isDeepStrictEqual(to, {})),
    );

  const heard = (hook: WebhookReceiver, count: number) =>
    untilValue(
      () => hook.received.length,
      (length) => length === count,
    );

  test('notify test sends a document to every receiver and reports those that fail', async () => {
    const env = await createStore('tried');
    const port = await findFreeLocalPort();
    const out = join(folder, 'heard.json');
    const path = file({
      desk: { command: ['sh', '-c', 'cat > "$0"', out] },
      broken: { command: ['sh', '-c', 'echo no paper >&2; exit 3'] },
      away: { webhook: { url: `http://127.0.0.1:${port}/`, secret: 'HOOK_SECRET' } },
    });
    const { code, document } = await runWithEnv(env, 'notify', 'test', '--file', path, '--json');
    assert.equal(code, 1);
    assert.ok(document?.format === 'notified/1');
    const [desk, broken, away] = document.receivers;
    assert.deepEqual(desk, { name: 'desk' });
    assert.match(broken?.error ?? '', /no paper/);
    assert.match(away?.error ?? '', new RegExp(`127.0.0.1:${port}`));
    const { format, event, environment } = JSON.parse(readFileSync(out, 'utf8')) as Record<string, string>;
    assert.deepEqual([format, event, environment], ['notification/1', 'test', 'toy']);
  });
});

/** Starts `zonewright notify serve` as a child process. */
function serve(t: TestContext, env: Record<string, string>, path: string): ChildProcess {
  const child = spawn(process.execPath, [MAIN, 'notify', 'serve', '--file', path], {
    env: { ...process.env, ...env },
    stdio: 'ignore',
  });
  t.after(() => child.kill('SIGKILL'));
  return child;
}

async function kill(child: ChildProcess): Promise<void> {
  const ended = once(child, 'exit');
  child.kill('SIGKILL');
  await ended;
}

test('webhook signatures match the example of the Standard Webhooks specification', () => {
  const key = Buffer.from('MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw', 'base64');
  const signed = webhookSignature(key, 'msg_p5jXN8AQM9LWM0D4loKWxJek', 1_614_265_330, '{"test": 2432232314}');
  assert.equal(signed, 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=');
});

test('examples/notify.yaml is valid', async () => {
  const path = join(import.meta.dirname, '../../../examples/notify.yaml');
  const receivers = await readNotificationReceivers(path, {
    ON_CALL_SECRET: SECRET,
    TEAM_SLACK_URL: 'https://hooks.slack.com/services/T/B/x',
  });
  assert.deepEqual(
    receivers.map(({ name }) => name),
    ['on-call', 'team', 'images'],
  );
});

suite('an invalid notification file is refused with path, value and expectation', () => {
  const webhook = { url: 'https://example.com', secret: 'HOOK_SECRET' };
  const wrong: Readonly<Record<string, [receivers: object, path: string, value: unknown, expected: RegExp]>> =
    {
      'no receivers': [{}, 'receivers', {}, /at least one receiver/],
      'a receiver without a destination': [
        { a: {} },
        'receivers.a',
        {},
        /one of "webhook", "slack", "sns" and "command"/,
      ],
      'an unknown event': [
        { a: { webhook, events: ['on fire'] } },
        'receivers.a.events[0]',
        'on fire',
        /"question" or/,
      ],
      'an unknown operation type': [
        { a: { webhook, types: ['Bake'] } },
        'receivers.a.types[0]',
        'Bake',
        /"BakeAmi" or/,
      ],
      'an invalid time of day': [
        { a: { webhook, quietHours: { from: '25:00', to: '07:00' } } },
        'receivers.a.quietHours.from',
        '25:00',
        /a time of day/,
      ],
      'an unknown time zone': [
        { a: { webhook, quietHours: { from: '22:00', to: '07:00', timeZone: 'Mars' } } },
        'receivers.a.quietHours.timeZone',
        'Mars',
        /a time zone/,
      ],
      'an unset secret variable': [
        { a: { webhook: { ...webhook, secret: 'NOT_SET' } } },
        'receivers.a.webhook.secret',
        'NOT_SET',
        /whsec_/,
      ],
      'a Slack secret that is not a URL': [
        { a: { slack: { secret: 'WEAK' } } },
        'receivers.a.slack.secret',
        'WEAK',
        /the URL of a Slack incoming webhook/,
      ],
      'a weak secret': [
        { a: { webhook: { ...webhook, secret: 'WEAK' } } },
        'receivers.a.webhook.secret',
        'WEAK',
        /24 to 64 bytes/,
      ],
    };
  for (const [name, [receivers, path, value, expected]] of Object.entries(wrong)) {
    test(name, async () => {
      const error: unknown = await readNotificationReceivers(file(receivers), {
        HOOK_SECRET: SECRET,
        WEAK: 'whsec_aGFsbG8=',
      }).catch((reason: unknown) => reason);
      assert.ok(error instanceof InvalidInput, String(error));
      const [issue] = error.issues;
      assert.deepEqual([error.issues.length, issue?.path, issue?.value], [1, path, value]);
      assert.match(issue?.expected ?? '', expected);
    });
  }
});
