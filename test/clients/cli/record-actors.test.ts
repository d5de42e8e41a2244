import assert from 'node:assert/strict';
import { test } from 'node:test';
import { operationRecordSchema, operationSummaryFromRecord } from '../../../clients/runs/records.ts';

function actorsIn(fields: object): unknown[] {
  const record = {
    operation: 'a.1',
    workflowId: 'a',
    type: 'WipeZone',
    startedAt: '',
    steps: [],
    input: { actor: 'alice' },
  };
  const { verified, approvedBy } = operationSummaryFromRecord(
    operationRecordSchema.parse({ ...record, ...fields }),
  );
  return [verified, approvedBy];
}

test('a record says who approved, and who was verified', () => {
  const approvedBy = { actor: 'bob', verified: true };
  assert.deepEqual(actorsIn({ verified: true, approvedBy }), [true, approvedBy]);
  const rejected = { verified: true, input: { actor: 'alice', approvedPlan: 'abc' } };
  assert.deepEqual(
    actorsIn(rejected),
    [true, undefined],
    'a start is no approval if a second person is needed',
  );
});

test('a record of an older release has unverified actors', () => {
  const answered = (choice: string): object => ({
    decisions: [{ question: 'approve-0123', choice, actor: 'bob' }],
  });
  assert.deepEqual(actorsIn(answered('approve')), [false, { actor: 'bob', verified: false }]);
  assert.deepEqual(actorsIn(answered('reject')), [false, undefined]);
  const input = { actor: 'alice', approvedPlan: 'abc' };
  assert.deepEqual(actorsIn({ input }), [false, { actor: 'alice', verified: false }]);
});
