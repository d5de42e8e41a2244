/** The other Slack tests rely on the stand-in to refuse what Slack refuses. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { messageRefusal, modalRefusal, type MessageContent } from './limits.ts';
import { CHANNEL, SlackStandIn } from './stand-in.ts';
import { untilValue } from '../../waiting.ts';

const plain = (length: number) => ({ type: 'plain_text', text: 'x'.repeat(length) });
const section = (length: number) => ({ type: 'section', text: plain(length) });
const times = <T>(count: number, one: T): T[] => Array.from({ length: count }, () => one);
const actions = (count: number, fields: object = {}) => ({
  type: 'actions',
  elements: times(count, { type: 'button', text: plain(1), ...fields }),
});

test('each limit is accepted, and one more is refused', () => {
  const limits: Array<[number, (n: number) => MessageContent]> = [
    [4_000, (n) => ({ text: 'x'.repeat(n) })],
    [50, (n) => ({ blocks: times(n, section(1)) })],
    [3_000, (n) => ({ blocks: [section(n)] })],
    [4, (n) => ({ blocks: times(n, section(3_000)) })],
    [10, (n) => ({ blocks: [{ type: 'section', fields: times(n, plain(1)) }] })],
    [10, (n) => ({ blocks: [{ type: 'context', elements: times(n, plain(1)) }] })],
    [25, (n) => ({ blocks: [actions(n)] })],
    [75, (n) => ({ blocks: [actions(1, { text: plain(n) })] })],
    [2_000, (n) => ({ blocks: [actions(1, { value: 'x'.repeat(n) })] })],
    [255, (n) => ({ blocks: [actions(1, { action_id: 'x'.repeat(n) })] })],
    [1, (n) => ({ blocks: [actions(n, { action_id: 'same' })] })],
    [1, (n) => ({ blocks: times(n, { type: 'divider', block_id: 'same' }) })],
  ];
  for (const [limit, message] of limits) {
    assert.equal(messageRefusal(message(limit)), undefined);
    assert.ok(messageRefusal(message(limit + 1)), String(message));
  }
  assert.equal(modalRefusal({ type: 'modal', title: plain(24), blocks: [] }), undefined);
  assert.ok(modalRefusal({ type: 'modal', title: plain(25), blocks: [] }));
});

test('a violation is answered with an error, and fails the test when the stand-in closes', async (t) => {
  t.mock.method(console, 'error', () => undefined);
  const slack = await SlackStandIn.open();
  const send = t.mock.method(slack, 'send', () => Promise.resolve(200));
  const post = async (url: string, body: string | URLSearchParams): Promise<unknown> => {
    const response = await fetch(url, {
      method: 'POST',
      body,
      headers: { authorization: `Bearer ${slack.token}` },
    });
    return ((await response.json()) as { readonly error?: string }).error;
  };
  const call = (method: string, form: Record<string, string>) =>
    post(`${slack.url}/api/${method}`, new URLSearchParams(form));
  await slack.command('list', { trigger: 'one' });
  const url = new URLSearchParams(send.mock.calls[0]?.arguments[0]).get('response_url') ?? '';
  const errors = [await post(url, JSON.stringify({ blocks: [section(3_001)] }))];
  for (const text of ['2', '3', '4', '5', '6']) errors.push(await post(url, JSON.stringify({ text })));
  errors.push(await call('chat.postMessage', { channel: CHANNEL }));
  slack.skippedMs = 3_001;
  errors.push(await call('views.open', { trigger_id: 'one' }));
  await assert.rejects(slack.close(), /the bot broke Slack's rules/);
  assert.deepEqual(errors, [
    'invalid_blocks',
    ...times(4, undefined),
    'used_url',
    'no_text',
    'expired_trigger_id',
  ]);
});

test('Socket Mode allows ten connections, and leaves TCP open after a close handshake', async (t) => {
  const slack = await SlackStandIn.open();
  t.after(() => slack.close());
  const connect = async () => {
    const socket = new WebSocket(`ws://${slack.address}${slack.socket.issueTicket()}`);
    const [{ data }] = (await once(socket, 'message')) as [MessageEvent<string>];
    return { socket, greeting: JSON.parse(data) as { type: string; reason?: string } };
  };
  const ten = await Promise.all(times(10, undefined).map(connect));
  assert.deepEqual(new Set(ten.map(({ greeting }) => greeting.type)), new Set(['hello']));
  const { socket, greeting } = await connect();
  assert.equal(greeting.reason, 'too_many_websockets');
  await untilValue(() => socket.readyState !== WebSocket.OPEN);
  // A client reports the close only once TCP has closed.
  await assert.rejects(once(socket, 'close', { signal: AbortSignal.timeout(500) }), { name: 'AbortError' });
});
