/** Parsing of YAML and JSON input, and its error messages. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { parseYaml } from '../../domain/input/yaml.ts';

const BOMB = ['a: &a [1,2,3,4,5,6,7,8,9]']
  .concat(
    ['b', 'c', 'd', 'e', 'f', 'g'].map((name, at) => `${name}: &${name} [${`*${'abcdef'[at]},`.repeat(9)}]`),
  )
  .join('\n');

suite('parseYaml() reads', () => {
  for (const [what, text, value] of [
    ['merge keys, which explicit keys override', 'a: &a {x: 1, y: 1}\nb:\n  <<: *a\n  y: 2', { x: 1, y: 2 }],
    [
      'a list of merges, in which earlier ones win',
      'a: &a {x: 1}\nc: &c {x: 2, z: 3}\nb: {<<: [*a, *c]}',
      { x: 1, z: 3 },
    ],
    [
      'JSON with tabs, a byte order mark and trailing commas',
      '\ufeff{\r\n\t"b": [\r\n\t\t1,\r\n\t],\r\n}',
      [1],
    ],
    ['a key that only looks like a number', 'b: {1: x}', { 1: 'x' }],
    ['a key as it is written', 'b: {1.10: x, TRUE: y}', { '1.10': 'x', TRUE: 'y' }],
    ['a trailing "---"', '---\nb: 1\n---\n# nothing more\n', 1],
    ['"no" as text', 'b: no', 'no'],
    ['UTF-16, as Windows saves it', Buffer.from('\ufeffb: "é"', 'utf16le'), 'é'],
    ['CR line endings', 'a: 1\r# one\rb: 2\r', 2],
    ['"no" as false under a YAML 1.1 directive', '%YAML 1.1\n---\nb: no', false],
  ] as const)
    test(what, () => assert.deepEqual((parseYaml(text, 'it') as { b: unknown }).b, value));
});

suite('parseYaml() refuses, with the line number,', () => {
  for (const [what, text, path, expected] of [
    ['a list that is never closed', 'a: 1\nb: [1,\n', 'line 3', /^YAML \(Flow sequence/],
    ['a duplicate key', 'a: 1\na: 2\n', 'line 2', /^each key once$/],
    ['tabs as indentation', 'a:\n\tb: 1', 'line 2', /by spaces/],
    [
      'a no-break space that breaks a later line',
      'a:\n  b:\u00A01\n  # c\n  d: 2',
      'line 2',
      /no-break space/,
    ],
    ['two documents', 'a: 1\n---\nb: 2', 'line 2', /^one document/],
    ['a custom tag', 'a: 1\nb: !include x', 'line 2', /!include/],
    ['an unknown directive', '%FOO bar\n---\na: 1', 'line 1', /%FOO/],
    ['an alias without an anchor', 'a: 1\nb: *x', 'line 2', /an anchor "&x"/],
    ['a recursive alias', 'a: &x\n  - *x', 'line 2', /outside the node that it refers to/],
    ['a merge of an undefined alias', 'a:\n  <<: *x', 'line 2', /an anchor "&x"/],
    ['a merge of a number', 'a:\n  <<: 3', 'line 2', /after "<<"/],
    ['two merges', 'a: &a {x: 1}\nb: &b {x: 2}\nc:\n  <<: *a\n  <<: *b', 'line 5', /one "<<"/],
    ['a map as a key', 'a: 1\n? {b: 1}\n: 2', 'line 2', /a key that is text/],
    ['an empty key', 'a: 1\n: x', 'line 2', /a key that is text/],
    ['aliases that expand exponentially', BOMB, 'line 7', /limit of 2,000,000 keys and values/],
    ['excessive nesting', '['.repeat(20_000), 'line 1', /nested/],
    ['invalid UTF-8', Buffer.from('a: 1\nb: café', 'latin1'), 'line 2', /UTF-8/],
  ] as const)
    test(what, () =>
      assert.throws(
        () => parseYaml(text, 'it'),
        (error) => {
          assert.ok(error instanceof InvalidInput, String(error));
          assert.equal(error.issues[0]?.path, path, error.message);
          assert.match(error.issues[0].expected, expected);
          assert.ok(error.message.length <= 2_000);
          return true;
        },
      ),
    );
});

test('every error in a document is reported once', () => {
  const text = 'a: 1\na: 2\nb: !x 3\nc: *y\nd: 4\n';
  const lines = (error: unknown) => (error as InvalidInput).issues.map(({ path }) => path).join();
  assert.throws(
    () => parseYaml(text, 'it'),
    (error) => lines(error) === 'line 2,line 3,line 4',
  );
});

test('the message for many errors is truncated, while `issues` lists them all', () => {
  const many = Object.fromEntries(Array.from({ length: 500 }, (_, n) => [`Service${n}`, 'x'.repeat(9_000)]));
  assert.throws(
    () => parse(servicesSchema, many, 'services.yml'),
    (error) => {
      assert.ok(error instanceof InvalidInput);
      assert.ok(error.message.length <= 2_000 && error.message.length > 1_000, error.message);
      assert.match(error.message, /\n {2}… and \d+ more$/);
      assert.ok(error.issues.length >= 500);
      return true;
    },
  );
});

test('cross-field errors are reported together with schema errors in other services', () => {
  const text = `
a: {num_instances: 0}
b: {containers: [{name: x, image: "x:1"}]}
c: {containers: [{name: x, image: "x:1", port: 80}], health: {port: 81}}`;
  assert.throws(
    () => parse(servicesSchema, parseYaml(text, 'it'), 'it'),
    (error) =>
      (error as InvalidInput).issues.map(({ path }) => path).join() ===
      'a.num_instances,b.containers[0].port,c.health.port',
  );
});

test('each example file names an existing JSON schema for editors', () => {
  const root = join(import.meta.dirname, '../..');
  for (const file of ['zone.yaml', 'services.yml', 'slack.yaml', 'notify.yaml', 'images/zone/recipe.yaml']) {
    const path = join(root, 'examples', file);
    const schema = /^# yaml-language-server: \$schema=(\S+)$/m.exec(readFileSync(path, 'utf8'))?.[1];
    assert.ok(schema, `${file} names its schema`);
    assert.ok(JSON.parse(readFileSync(join(path, '..', schema), 'utf8')), file);
  }
});
