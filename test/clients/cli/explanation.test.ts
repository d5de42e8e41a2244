import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatExplainOutput } from '../../../clients/terminal/explanation.ts';
import type { Explanation } from '../../../domain/explain.ts';
import { currentDetailsMarkdown } from '../../../domain/operations/current-details.ts';
import { delegationRecord } from '../../../domain/zone/dns/delegation.ts';

const record = delegationRecord('zone03.prod.example.com', ['ns-1.example.net', 'ns-2.example.org']);
const explanation: Explanation = {
  operation: 'create-zone03',
  type: 'CreateZone',
  actor: 'alice',
  reason: '',
  decisions: [],
  youCan: [],
  startedAt: '2026-01-01T00:00:00.000Z',
  state: 'blocked',
  headline: 'waiting',
  waits: [{ what: 'records', since: '2026-01-01T00:00:00.000Z', toAdd: [record] }],
};
const line = 'zone03.prod.example.com. 3600 IN NS ns-2.example.org.';

test('DNS records that the user must add are shown as a table and in zone file syntax', () => {
  const text = formatExplainOutput({ explanation, from: 'operation', unpolled: [] });
  assert.ok(text.includes(line), text);
  assert.match(text, /^NAME +TYPE +TTL +VALUE$/m);
  assert.match(text, /^zone03\.prod\.example\.com +NS +3600 +ns-1\.example\.net$/m);
  // The Temporal UI shows them too, so that they can be copied from there.
  assert.ok(currentDetailsMarkdown(explanation, { namespace: 'prod', refused: [] }).includes(`\n${line}\n`));
});
