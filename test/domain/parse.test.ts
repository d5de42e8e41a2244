import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { nearestWord } from '../../domain/text/spelling.ts';

const schema = z.strictObject({
  machines: z
    .array(z.strictObject({ instanceType: z.string(), count: z.number().int().min(1).max(5) }))
    .max(2)
    .default([]),
  range: z.cidrv4().optional(),
  mode: z.enum(['one', 'two']).optional(),
  place: z.union([z.strictObject({ id: z.string() }), z.strictObject({ folder: z.string() })]).optional(),
  size: z.union([z.string(), z.number()]).optional(),
  options: z.strictObject({ encrypted: z.boolean() }).prefault({ encrypted: true }),
  labels: z.record(z.string().regex(/^[a-z]+$/, 'lower-case letters'), z.string()).optional(),
  name: z.string().min(3).regex(/^z/, 'a word that begins with z').optional(),
});

const issuesOf = (value: unknown): readonly InputIssue[] => {
  try {
    parse(schema, value, 'the test');
  } catch (error) {
    assert.ok(error instanceof InvalidInput);
    return error.issues;
  }
  assert.fail('nothing was refused');
};

const cases: readonly [name: string, value: unknown, path: string, shown: unknown, expected: string][] = [
  ['a list instead of an object', [], '(whole)', [], 'keys and values'],
  ['an undefined document', undefined, '(whole)', undefined, 'keys and values'],
  ['a key in another case', { Range: 'x' }, 'Range', 'x', 'no such key; did you mean "range"?'],
  [
    'a misspelt key inside a default and a list',
    { machines: [{ instancType: 'a', instanceType: 'b', count: 1 }] },
    'machines[0].instancType',
    'a',
    'no such key; did you mean "instanceType"?',
  ],
  [
    'a misspelt key inside a prefault',
    { options: { encrypted: true, encypted: 1 } },
    'options.encypted',
    1,
    'no such key; did you mean "encrypted"?',
  ],
  [
    'an unknown key without a near match',
    { options: { encrypted: true, colour: 'red' } },
    'options.colour',
    'red',
    'no such key (is it misspelt?); known: encrypted',
  ],
  [
    'a fraction',
    { machines: [{ instanceType: 'a', count: 1.5 }] },
    'machines[0].count',
    1.5,
    'a whole number',
  ],
  ['a missing key', { machines: [{ count: 1 }] }, 'machines[0].instanceType', undefined, 'a string'],
  [
    'a list that is too long',
    { machines: [1, 2, 3].map((count) => ({ instanceType: 'a', count })) },
    'machines',
    undefined,
    'at most 2 entries',
  ],
  [
    'a number that is too large',
    { machines: [{ instanceType: 'a', count: 6 }] },
    'machines[0].count',
    6,
    'at most 5',
  ],
  ['an invalid CIDR', { range: '10.0.0/8' }, 'range', '10.0.0/8', 'an IPv4 range, e.g. "10.0.0.0/16"'],
  ['an unknown enum value', { mode: 'three' }, 'mode', 'three', '"one" or "two"'],
  ['a value that matches no type of a union', { size: true }, 'size', true, 'a string or a number'],
  [
    'a string instead of a boolean',
    { options: { encrypted: 'si' } },
    'options.encrypted',
    'si',
    'true or false',
  ],
  [
    'a YAML 1.1 "Yes"',
    { options: { encrypted: 'Yes' } },
    'options.encrypted',
    'Yes',
    'true: "Yes" is text since YAML 1.2',
  ],
  [
    'a YAML 1.1 "off"',
    { options: { encrypted: 'off' } },
    'options.encrypted',
    'off',
    'false: "off" is text since YAML 1.2',
  ],
  ['a bad key of a map', { labels: { A: 'x' } }, 'labels.A', 'x', 'a key that is lower-case letters'],
  ['a check with a custom message', { name: 'abc' }, 'name', 'abc', 'a word that begins with z'],
];

for (const [name, value, path, shown, expected] of cases) {
  test(`parse() reports the path, value and expectation for ${name}`, () => {
    const issue = issuesOf(value).find((each) => each.path === path);
    assert.ok(issue, `${path} among ${JSON.stringify(issuesOf(value))}`);
    assert.equal(issue.expected, expected);
    if (shown !== undefined) assert.deepEqual(issue.value, shown);
  });
}

test('parse() reports the error of the closest union alternative', () => {
  const issues = issuesOf({ place: { folder: 7 } });
  assert.deepEqual(issues, [{ path: 'place.folder', value: 7, expected: 'a string' }]);
});

test('parse() reports null where an object is expected', () => {
  assert.deepEqual(issuesOf({ options: null }), [
    { path: 'options', value: null, expected: 'keys and values' },
  ]);
});

test('nearestWord() corrects typos and suggests nothing for an unrelated word', () => {
  const words = ['podCidr', 'serviceCidr', 'nat', 'count'];
  assert.equal(nearestWord('podcidr', words), 'podCidr');
  assert.equal(nearestWord('servicesCidr', words), 'serviceCidr');
  assert.equal(nearestWord('cuont', words), 'count');
  assert.equal(nearestWord('ant', words), 'nat');
  assert.equal(nearestWord('colour', words), undefined);
});
