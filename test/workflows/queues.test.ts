import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { kinds, PKI_KINDS, KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';
import { taskQueueForKind } from '../../workflows/runtime/queues.ts';

test('each resource kind runs on the task queue that has access to it', () => {
  for (const kind of PKI_KINDS) assert.equal(taskQueueForKind(kind, 'zone03'), TASK_QUEUES.pki);
  for (const kind of KINDS_HANDLED_ON_BORDER)
    assert.equal(taskQueueForKind(kind, 'zone03'), 'zonewright-zone-zone03');
  const special: readonly Kind[] = [...PKI_KINDS, ...KINDS_HANDLED_ON_BORDER];
  const others = kinds.filter((kind) => !special.includes(kind));
  assert.ok(others.includes('vpc'));
  for (const kind of others) assert.equal(taskQueueForKind(kind, undefined), TASK_QUEUES.aws);
});
