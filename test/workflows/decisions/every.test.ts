/** Checks that the decision tables cover every operation and every question. */
import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { operations } from '../../../domain/operations.ts';
import { QUESTIONS } from './questions.ts';

const root = join(import.meta.dirname, '../../..');
const textOf = (pattern: string): string =>
  globSync(pattern, { cwd: root })
    .map((file) => readFileSync(join(root, file), 'utf8'))
    .join('\n');

test('every operation has a decision table', () => {
  const files = Object.keys(operations).map(
    (type) => `${type.replaceAll(/(?<=[a-z])[A-Z]/g, '-$&').toLowerCase()}.test.ts`,
  );
  const lacking = files.filter((file) => !existsSync(join(import.meta.dirname, file)));
  assert.deepEqual(lacking, [], 'write test/workflows/decisions/<name>.test.ts');
});

test('every question that a workflow can ask is covered by a case', () => {
  // Matches `id: 'lost-pods',` or, for a repeated question, `id: \`drain-${round}\`,`, followed by `text:`.
  const asked = textOf('workflows/**/*.ts').matchAll(/\bid(?::| =) ['`]([a-z]+(?:-[a-z]+)*)[^,]*,\s+text:/g);
  assert.deepEqual(new Set([...asked].map(([, id]) => id)), new Set(Object.keys(QUESTIONS)));
  const tests = textOf('test/workflows/decisions/*.test.ts');
  const unasked = Object.keys(QUESTIONS).filter((id) => !new RegExp(`asks: \\{ '?${id}(-1)?'?:`).test(tests));
  assert.deepEqual(unasked, []);
});
