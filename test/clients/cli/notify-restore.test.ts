import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addToOutbox, type Outbox } from '../../../clients/notify/outbox.ts';
import { notifySchema } from '../../../clients/notify/settings.ts';

const at = '2026-01-01T00:00:00.000Z';
const { receivers } = notifySchema.parse({
  receivers: { usual: { command: ['true'] }, questions: { command: ['true'], events: ['question'] } },
});

function receiversOfSuccess(type: string, actor: string): string[] {
  const outbox: Outbox = { began: at, lookedAt: at, events: {} };
  const operation = { id: 'a', runId: 'b', operation: 'a.b', state: 'done', startedAt: at, type, actor };
  const named = Object.entries(receivers).map(([name, receiver]) => ({ ...receiver, name }));
  addToOutbox(outbox, 'key', { id: '1', event: 'done', at, environment: 'prod', text: '', operation }, named);
  return Object.keys(outbox.events['key']?.to ?? {});
}

test('a restore that the zone watch started is reported to the receivers of failures even if it succeeds', () => {
  assert.deepEqual(receiversOfSuccess('EtcdRestore', 'watch:zone03'), ['usual']);
  assert.deepEqual(receiversOfSuccess('EtcdRestore', 'alice'), []);
  assert.deepEqual(receiversOfSuccess('NodeReplace', 'watch:zone03'), []);
});
