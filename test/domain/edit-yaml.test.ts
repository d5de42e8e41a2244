/** Generated files are edited. The judge is js-yaml, another parser than the editor's, and the text of the other lines. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadYaml } from '@kubernetes/client-node';
import * as fc from 'fast-check';
import { withEmailReceiver } from '../../clients/control-plane/instance/email.ts';
import { setInYaml } from '../../domain/input/edit-yaml.ts';
import { seed } from '../sampling.ts';

const KEYS = ['a', 'b', 'c', 'd'];
/** Each would be written differently by a parser that reads and prints the file. */
const SCALARS = [
  '007',
  '0420',
  '+4915112345678',
  '1.10',
  '0x1F',
  '1e3',
  "'it''s'",
  '"\\u0041"',
  'no',
  '~',
  'a  b',
];
const scalar = fc.constantFrom(...SCALARS).map((text) => ({ text }));
const { map: mapOf } = fc.letrec((tie) => ({
  node: fc.oneof(
    { maxDepth: 3 },
    scalar,
    fc.constantFrom({ text: '' }, { block: '|' }, { block: '>-' }),
    fc.record({ items: fc.array(fc.constantFrom('x', 'y'), { maxLength: 2 }), isFlow: fc.boolean() }),
    tie('map'),
  ),
  map: fc.record({
    pairs: fc.uniqueArray(fc.tuple(fc.constantFrom(...KEYS), tie('node'), fc.boolean()), {
      selector: ([key]) => key,
    }),
    isFlow: fc.boolean(),
    indent: fc.constantFrom('  ', '    '),
  }),
}));

const flow = ({ text, items, pairs }) =>
  pairs
    ? `{${pairs.map(([key, one]) => `${key}: ${flow(one)}`).join(', ')}}`
    : items
      ? `[${items.join(', ')}]`
      : text || 'null';

const linesOf = ({ pairs, indent }) =>
  pairs.flatMap(([key, node, hasComment]) => {
    const comment = hasComment ? ' # why' : '';
    const isBlock = !node.isFlow && (node.items ?? node.pairs)?.length > 0;
    const below = node.block
      ? ['one', 'two']
      : isBlock
        ? (node.items?.map((one) => `- ${one}`) ?? linesOf(node))
        : [];
    const value = node.block ?? (isBlock || node.text === '' ? '' : flow(node));
    const above = hasComment ? [`# about ${key}`] : [];
    return [...above, `${key}:${value && ' '}${value}${comment}`, ...below.map((line) => indent + line)];
  });

const value = fc.oneof(
  fc.constantFrom(undefined, '007', 'a: b # c', 'two\nlines', 7, true, ['x', 'y', '10.0.0.0/8'], [], {}),
  fc.constant({ address: 'host:7233', tls: { caFile: '/a b' }, list: [{ id: '1.10' }] }),
);

function expectedAfter(values, [key, ...rest], to) {
  const { [key]: inner, ...others } = values ?? {};
  if (rest.length === 0) return to === undefined ? others : { ...others, [key]: to };
  return to === undefined && !inner ? values : { ...others, [key]: expectedAfter(inner, rest, to) };
}

const leadsThroughMaps = (values, [key, ...rest]) =>
  rest.length === 0 ||
  (values[key] ?? null) === null ||
  (values[key].constructor === Object && leadsThroughMaps(values[key], rest));

test('an edit changes one value, and no line of another key', () => {
  const path = fc.array(fc.constantFrom(...KEYS), { minLength: 1, maxLength: 3 });
  const frame = fc.tuple(
    fc.constantFrom('', '---\n', '# head\n'),
    fc.constantFrom('', '\n', '\n---\n', '\n\n# foot\n'),
  );
  const property = fc.property(
    mapOf,
    frame,
    fc.constantFrom('\n', '\r\n'),
    path,
    value,
    (map, [head, foot], end, keys, to) => {
      const own = { ...map, pairs: [...map.pairs, ['z', { text: '007' }]] };
      const text = `${head}${linesOf(own).join('\n')}${foot}`.replaceAll('\n', end);
      const read = (one) => loadYaml(one.replace(/\n---\s*$/, '\n'));
      fc.pre(leadsThroughMaps(read(text), keys));
      const edited = setInYaml(text, keys, to);
      assert.deepEqual(read(edited), expectedAfter(read(text), keys, to));
      for (const pair of own.pairs.filter(([key]) => key !== keys[0]))
        assert.ok(edited.includes(linesOf({ ...own, pairs: [pair] }).join(end)), edited);
      assert.ok(!text.includes('\r') || !/[^\r]\n/.test(edited));
    },
  );
  return fc.assert(property, { seed, numRuns: 2_000 });
});

test('a JSON file stays JSON', () => {
  const values = fc.dictionary(
    fc.constantFrom(...KEYS),
    fc.dictionary(fc.constantFrom(...KEYS), fc.string()),
    { noNullPrototype: true },
  );
  const path = fc.array(fc.constantFrom(...KEYS), { minLength: 1, maxLength: 2 });
  const property = fc.property(values, fc.constantFrom(0, 2), path, value, (before, indent, keys, to) => {
    const text = JSON.stringify(before, null, indent);
    assert.deepEqual(JSON.parse(setInYaml(text, keys, to)), expectedAfter(JSON.parse(text), keys, to));
  });
  return fc.assert(property, { seed, numRuns: 500 });
});

test('an edit that would reach another key is refused', () => {
  assert.throws(() => setInYaml('a: &one { b: 1 }\nc: *one\n', ['a', 'b'], 2), /other values/);
  assert.throws(() => setInYaml('a: &one { b: 1, d: 1 }\nc: *one\n', ['c', 'b'], 2), /other values/);
  assert.equal(setInYaml('a: &one { b: 1 }\n', ['a', 'b'], 2), 'a: &one { "b": 2 }\n');
});

test('a section that gets new values keeps its comments, and the anchors of its other values', () => {
  const lines = ['a: # head', '  b: 1 # mine', '  # b: 0', '  c: &c x', '  d: &d y', '  e: *d', 'z: *c', ''];
  assert.equal(
    setInYaml(lines.join('\n'), ['a'], { b: 2, c: 'x', f: 3 }),
    'a: # head\n  b: 2 # mine\n  # b: 0\n  c: &c x\n  f: 3\nz: *c\n',
  );
  assert.equal(setInYaml('a:\n  <<: { b: 1 }\n', ['a'], { c: 2 }), 'a:\n  c: 2\n');
});

test('a list that grows keeps its aliases and comments', () => {
  const text = 'a: &a x\nb:\n  - *a # the office\n  - z\n';
  assert.equal(setInYaml(text, ['b'], ['x', 'z', 'w']), `${text}  - w\n`);
});

test('the receiver for alerts.email does not replace a receiver of the same name', () => {
  const context = {
    aws: { region: 'us-east-1', permissionsBoundary: 'arn:aws:iam::123456789012:policy/boundary' },
  };
  const { receivers } = loadYaml(
    withEmailReceiver(context, 'receivers: { alerts-email: { command: [mail] } }'),
  );
  assert.deepEqual(receivers['alerts-email'], { command: ['mail'] });
  assert.ok(receivers['alerts-email-2'].sns);
});

test('the receiver for alerts.email is added to every accepted form, whose values stay', () => {
  const context = {
    aws: { region: 'us-east-1', permissionsBoundary: 'arn:aws:iam::123456789012:policy/boundary' },
  };
  const file = 'receivers:\n  on-call:\n    command: [./send-sms, +4915112345678, 015112345678]\n';
  for (const text of [
    file,
    `${file}---\n`,
    `---\n---\n${file}`,
    `<<:\n${file.replaceAll(/^(?=.)/gm, '  ')}`,
  ]) {
    const { receivers } = loadYaml(withEmailReceiver(context, text));
    assert.deepEqual(Object.keys(receivers), ['on-call', 'alerts-email']);
    assert.deepEqual(receivers['on-call'].command, ['./send-sms', '+4915112345678', '015112345678']);
  }
});
