/** The limits in docs/reference/files.md: input at a limit is accepted, and the error beyond it names the limit. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { parseStartOptions } from '../../clients/runs/start-options.ts';
import { readYamlFile } from '../../planning/input/yaml-file.ts';
import { readFileUpToLimit } from '../../connections/read-limited.ts';
import { inputLimitIssue, USER_INPUT_LIMITS, LIMIT_MESSAGES } from '../../domain/input/limits.ts';
import { parse } from '../../domain/input/parse.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { tokenizeYamlWithinLimits } from '../../domain/input/yaml-limits.ts';
import { parseYaml } from '../../domain/input/yaml.ts';

const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => line(at)).join('\n');
const nested = (levels: number, inner = '1'): string => `${'['.repeat(levels)}${inner}${']'.repeat(levels)}`;
const namesLimit = (limit: keyof typeof USER_INPUT_LIMITS) => (error: unknown) =>
  String(error).includes(LIMIT_MESSAGES[limit]);

suite('a file', () => {
  const cases: readonly (readonly [keyof typeof USER_INPUT_LIMITS, string, (amount: number) => string])[] = [
    ['fileBytes', 'comments', (bytes) => '#'.repeat(bytes)],
    ['tokens', 'empty lines', (count) => '\n'.repeat(count)],
    ['documents', 'separators', (count) => '---\n'.repeat(count)],
    ['documents', 'end markers', (count) => '...\n'.repeat(count)],
    ['nesting', 'lists', nested],
    ['nesting', 'maps', (levels) => `${lines(levels, (at) => `${' '.repeat(at)}a:`)} 1`],
    ['nesting', 'aliases', (levels) => `- &a ${nested(30)}\n- ${nested(levels - 31, '*a')}`],
    ['entries', 'a list', (count) => `[${'1,'.repeat(count)}]`],
    ['entries', 'a map', (count) => lines(count, (at) => `k${at}: 1`)],
    ['textLength', 'plain text', (length) => `a: ${'x'.repeat(length)}`],
  ];
  for (const [limit, what, textOf] of cases)
    test(`is refused above the ${limit} limit: ${what}`, () => {
      assert.doesNotThrow(() => parseYaml(textOf(USER_INPUT_LIMITS[limit]), 'it'));
      assert.throws(() => parseYaml(textOf(USER_INPUT_LIMITS[limit] + 1), 'it'), namesLimit(limit));
    });

  test('is refused if aliases expand to too much text', () => {
    const text = `- &a ${'x'.repeat(100_000)}\n${lines(500, () => '- *a')}`;
    assert.throws(() => parseYaml(text, 'it'), namesLimit('expandedCharacters'));
  });

  test('is refused if merges expand exponentially', () => {
    const text = `a0: &a0 {x: 1}\n${lines(40, (at) => `a${at + 1}: &a${at + 1} {<<: [*a${at}, *a${at}]}`)}`;
    assert.throws(() => parseYaml(text, 'it'), namesLimit('expandedValues'));
  });

  test('is not read past the limit', async () => {
    await assert.rejects(readYamlFile('/dev/zero', 'it'), namesLimit('fileBytes'));
    assert.throws(() => parseYaml(readFileUpToLimit('/dev/zero'), 'it'), namesLimit('fileBytes'));
  });

  test('may use one anchor 2,000 times', () => {
    const base =
      's: &base\n  health: &health { path: /healthz }\n  containers: [{ name: app, image: "a:1", port: 80 }]';
    const text = `${base}\n${lines(2_000, (at) => `s${at}: { <<: *base, health: *health, num_instances: 3 }`)}`;
    const services = parse(servicesSchema, parseYaml(text, 'it', servicesSchema), 'it');
    assert.equal(Object.keys(services).length, 2_001);
    assert.deepEqual(services['s1999'], { ...services['s'], num_instances: 3 });
  });
});

suite('before a file is parsed', () => {
  const check = (text: string) => tokenizeYamlWithinLimits(text, (limit) => new Error(LIMIT_MESSAGES[limit]));
  const aliases = (count: number): string => `\nb: [${'*a,'.repeat(count)}]`;
  // Each anchor has 1,000 keys and values, or 100,000 characters.
  const cases: readonly (readonly [
    keyof typeof USER_INPUT_LIMITS,
    string,
    number,
    (amount: number) => string,
  ])[] = [
    ['nesting', 'indented lists', 64, (levels) => `${'- '.repeat(levels)}1`],
    ['nesting', 'aliases', 64, (levels) => `a: &a ${nested(30)}\nb: ${nested(levels - 31, '*a')}`],
    ['nesting', 'merges', 64, (levels) => `a: &a {x: ${nested(levels - 2)}}\nb:\n  <<: [*a]`],
    [
      'entries',
      'a list at the indentation of its key',
      50_000,
      (count) => `a:\n${'-\n'.repeat(count)}b:\n- 1`,
    ],
    ['entries', 'a list in brackets', 50_000, (count) => `[${'1,'.repeat(count)}]`],
    ['expandedValues', 'empty values', 1_998, (count) => `a: &a\n${'-\n'.repeat(999)}${aliases(count)}`],
    ['expandedValues', 'a list', 1_998, (count) => `a: &a\n${'- 1\n'.repeat(999)}${aliases(count)}`],
    [
      'expandedValues',
      'a map',
      1_998,
      (count) => `a: &a\n${lines(499, (at) => `  k${at}: ${at === 0 ? '[1]' : 1}`)}${aliases(count)}`,
    ],
    ['expandedCharacters', 'escapes', 498, (count) => `a: &a "${'\\n'.repeat(100_000)}"${aliases(count)}`],
    [
      'expandedCharacters',
      'a block of text',
      498,
      (count) => `a: &a |\n${`  ${'x'.repeat(99)}\n`.repeat(1_000)}${aliases(count)}`,
    ],
  ];
  for (const [limit, what, most, textOf] of cases)
    test(`the ${limit} limit is enforced: ${what}`, () => {
      assert.doesNotThrow(() => check(textOf(most)));
      assert.throws(() => check(textOf(most + 1)), namesLimit(limit));
    });

  test('an anchor without a value does not take the size of the next key', () => {
    assert.doesNotThrow(() => check(`a: &a\nc:\n${'- 1\n'.repeat(999)}${aliases(3_000)}`));
  });
});

suite('the input of an operation', () => {
  const cases: readonly (readonly [keyof typeof USER_INPUT_LIMITS, (amount: number) => object])[] = [
    ['reasonLength', (length) => ({ reason: 'x'.repeat(length) })],
    ['nameLength', (length) => ({ actor: 'x'.repeat(length) })],
    ['textLength', (length) => ({ spec: { args: ['x'.repeat(length)] } })],
    ['entries', (length) => ({ only: Array.from({ length }, () => 'a') })],
    ['nesting', (levels) => ({ spec: JSON.parse(nested(levels)) as unknown })],
  ];
  for (const [limit, inputOf] of cases)
    test(`is refused above the ${limit} limit`, () => {
      assert.equal(inputLimitIssue(inputOf(USER_INPUT_LIMITS[limit])), undefined);
      assert.equal(inputLimitIssue(inputOf(USER_INPUT_LIMITS[limit] + 1))?.expected, LIMIT_MESSAGES[limit]);
    });

  test('is refused if it has a __proto__ key', () => {
    assert.equal(inputLimitIssue(JSON.parse('{"labels": {"__proto__": "a"}}'))?.path, 'labels');
  });

  test('is refused before planning if --reason is too long', () => {
    const given = (name: string) => (name === 'reason' ? 'x'.repeat(10_001) : undefined);
    assert.throws(() => parseStartOptions(given), /--reason: 10,001 characters — expected .*limit of 10,000/);
  });
});

test('docs/reference/files.md states every limit', () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/reference/files.md'), 'utf8');
  for (const expected of Object.values(LIMIT_MESSAGES)) {
    const [, figure = '?'] = /limit of ([\d,]+ \w+)/.exec(expected) ?? [];
    assert.ok(page.includes(figure), figure);
  }
});
