import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'node:test';
import { requiredSubstrings } from '../../domain/logs/required-text.ts';
import { seed as seedOfRun } from '../sampling.ts';

const cases: readonly (readonly [pattern: string, needed: readonly (readonly string[])[]])[] = [
  ['order [0-9]*99999 .*(refused|paid)', [['order '], ['99999 '], ['refused', 'paid']]],
  ['error|timeout', [['error', 'timeout']]],
  ['ab?c+d', [['a'], ['c'], ['d']]],
  ['(a|(b|cd)+)e', [['a', 'b', 'cd'], ['e']]],
  [String.raw`^GET /x\.html$`, [['GET /x.html']]],
  ['{"level":"error"', [['{"level":"error"']]],
  ['[[:alpha:]]x', [['x']]],
  ['error|', []],
  ['(?i)error', []],
  [String.raw`\Qa.b\E`, []],
  [String.raw`\pLa`, []],
  ['(', []],
];
for (const [pattern, needed] of cases)
  test(`a line that matches "${pattern}" must contain ${JSON.stringify(needed)}`, () =>
    assert.deepEqual(requiredSubstrings(pattern), needed));

test('the required text never excludes a matching line, for random patterns', async () => {
  const parts = [
    'a',
    'b',
    'ab',
    '.',
    '*',
    '+',
    '?',
    '{2}',
    '{0,1}',
    '(',
    '(?:',
    ')',
    '|',
    '[ab]',
    '[^a]',
    '\\.',
  ];
  const pattern = fc
    .array(fc.constantFrom(...parts), { maxLength: 12 })
    .map((all) => all.join(''))
    .filter(isPattern);
  const line = fc.string({ unit: fc.constantFrom('a', 'b', '.'), maxLength: 8 });
  let matched = 0;
  await fc.assert(
    fc.property(pattern, line, (text, words) => {
      if (!new RegExp(text, 'u').test(words)) return;
      matched++;
      for (const either of requiredSubstrings(text)) assert.ok(either.some((one) => words.includes(one)));
    }),
    { numRuns: 5_000, seed: Number(seedOfRun) },
  );
  assert.ok(matched > 500);
});

function isPattern(text: string): boolean {
  try {
    return new RegExp(text, 'u') instanceof RegExp;
  } catch {
    return false;
  }
}
