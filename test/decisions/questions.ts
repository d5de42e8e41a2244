import assert from 'node:assert/strict';
import type { Question } from '../../domain/explain.ts';
import { operations, type OperationType } from '../../domain/operations.ts';

interface Offer {
  readonly choices: readonly string[];
  /** What silence means. */
  readonly default: string;
}

/** Every question that an operation asks by itself, without the number of those that are asked again. */
export const QUESTIONS: Readonly<Record<string, Offer>> = {
  approve: { choices: ['approve', 'reject'], default: 'reject' },
  canary: { choices: ['continue', 'roll-back'], default: 'roll-back' },
  'lost-pods': { choices: ['delete', 'abort'], default: 'abort' },
  drain: { choices: ['wait', 'skip-budgets', 'terminate', 'abort'], default: 'abort' },
  released: { choices: ['wait', 'leave'], default: 'leave' },
  destroy: { choices: ['approve', 'keep', 'roll-back'], default: 'keep' },
  'no-safety-backup': { choices: ['restore', 'abort'], default: 'abort' },
};

/** What tests call a question: those about a plan are named after it and the run. */
export const nameOf = (id: string): string =>
  id.replace(/^(approve|canary|destroy)-[0-9a-f]{12}(-\d+)?$/, '$1$2');

/** What is asked about what cannot be undone: for an hour at most, since its zone is held meanwhile. */
const UNDO_QUESTION_MS = 3_600_000;

/** What a failed step, or a failed undo, asks: past the point of no return nothing can be rolled back. */
function offerOfFailure(choices: readonly string[], onFailure: 'roll-back' | 'keep'): Offer {
  if (choices.includes('leave')) return { choices: ['retry', 'wait', 'leave'], default: 'leave' };
  // Of a machine that cannot be emptied.
  if (choices.includes('terminate')) return { choices: ['wait', 'terminate', 'abort'], default: 'abort' };
  if (choices.includes('roll-back')) return { choices: ['retry', 'roll-back', 'keep'], default: onFailure };
  return { choices: ['retry', 'keep'], default: 'keep' };
}

/** A question offers what is written here, for as long as the operation was told. */
export function mustBeKnown(
  { id, choices, askedAt, deadline, ...question }: Question,
  type: OperationType,
  waitsMs: number,
): void {
  const offer =
    QUESTIONS[nameOf(id).replace(/-\d+$/, '')] ?? offerOfFailure(choices, operations[type].onFailure);
  assert.deepEqual({ choices, default: question.default }, offer, id);
  const longest = choices.includes('leave') ? UNDO_QUESTION_MS : waitsMs;
  assert.equal(Date.parse(deadline) - Date.parse(askedAt), Math.min(waitsMs, longest), id);
}
