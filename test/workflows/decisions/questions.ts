import assert from 'node:assert/strict';
import type { OperationQuestion } from '../../../domain/explain.ts';
import { operations, type OperationType } from '../../../domain/operations.ts';

interface Offer {
  readonly choices: readonly string[];
  /** The choice that applies when the question times out. */
  readonly default: string;
}

/** Every question other than those about failures, by id without the suffix of a repeated question. */
export const QUESTIONS: Readonly<Record<string, Offer>> = {
  approve: { choices: ['approve', 'reject'], default: 'reject' },
  canary: { choices: ['continue', 'roll-back'], default: 'roll-back' },
  'lost-pods': { choices: ['delete', 'abort'], default: 'abort' },
  drain: { choices: ['wait', 'skip-budgets', 'terminate', 'abort'], default: 'abort' },
  'refused-objects': { choices: ['retry', 'continue', 'stop'], default: 'stop' },
  revived: { choices: ['continue', 'abort'], default: 'abort' },
  'revived-midway': { choices: ['continue', 'keep'], default: 'keep' },
  released: { choices: ['wait', 'leave'], default: 'leave' },
  destroy: { choices: ['approve', 'keep', 'roll-back'], default: 'keep' },
  'no-way-back': { choices: ['restore', 'abort'], default: 'abort' },
  'no-safety-backup': { choices: ['restore', 'abort'], default: 'abort' },
};

/** The name of a question in tests: its id without the hash of the plan and the run. */
export const questionName = (id: string): string =>
  id
    .replace(/^(approve|canary|destroy)-[0-9a-f]{12}(-\d+)?$/, '$1$2')
    .replace(/^(failure-\d+)-[0-9a-f]{8}$/, '$1');

/** A question about a failed undo is open for at most an hour, because the zone stays locked meanwhile. */
const UNDO_QUESTION_MS = 3_600_000;

/** These can delete a machine before its replacement works. A failure in between is retried by default, and soon. */
export const REPLACING_TYPES = ['NodeReplace', 'UpdateZone', 'MigrateZone', 'EtcdRestore'];
export const RETRY_QUESTION_MS = 5 * 60_000;

/** The choices after a failed step or undo. Past the commit point, roll-back is not offered. */
function offerOfFailure(choices: readonly string[], onFailure: 'roll-back' | 'keep'): Offer {
  if (choices.includes('leave')) return { choices: ['retry', 'wait', 'leave'], default: 'leave' };
  if (choices.includes('continue')) return { choices: ['retry', 'continue', 'keep'], default: 'keep' };
  // The machine cannot be drained.
  if (choices.includes('terminate')) return { choices: ['wait', 'terminate', 'abort'], default: 'abort' };
  if (choices.includes('skip'))
    return { choices: ['retry', 'roll-back', 'keep', 'skip'], default: onFailure };
  if (choices.includes('roll-back')) return { choices: ['retry', 'roll-back', 'keep'], default: onFailure };
  return { choices: ['retry', 'keep'], default: 'keep' };
}

/** Asserts that a question has the expected choices, default and deadline. */
export function assertKnownQuestion(
  { id, choices, askedAt, deadline, ...question }: OperationQuestion,
  type: OperationType,
  waitsMs: number,
): void {
  // Each question of a node roll has its own choices.
  if (type === 'NodeRoll' && choices.includes('abort')) return assert.equal(question.default, 'abort', id);
  const offer =
    QUESTIONS[questionName(id).replace(/-\d+$/, '')] ?? offerOfFailure(choices, operations[type].onFailure);
  const isRetried = question.default === 'retry' && REPLACING_TYPES.includes(type);
  assert.deepEqual(
    { choices, default: question.default },
    isRetried ? { ...offer, default: 'retry' } : offer,
    id,
  );
  const longest = isRetried ? RETRY_QUESTION_MS : choices.includes('leave') ? UNDO_QUESTION_MS : waitsMs;
  assert.equal(Date.parse(deadline) - Date.parse(askedAt), Math.min(waitsMs, longest), id);
}
