/** Arguments, variables and mount paths in `services.yml` reach the container unchanged, or are refused. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { stringify } from 'yaml';
import { readServices } from '../../planning/services/read-services.ts';
import {
  serviceChangeText,
  planServiceChange,
  type ServiceChange,
} from '../../domain/plans/service/change.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { serviceSchema, type ServiceSpec } from '../../domain/services/spec/service.ts';
import {
  servicePodSettingsOf,
  serviceVersionOf,
  serviceSpecWarnings,
} from '../../domain/services/kubernetes/shape.ts';
import { someWorkers } from './workers.ts';
import { seed as seedOfRun } from '../sampling.ts';

const seed = Number(seedOfRun);
const folder = mkdtempSync(join(tmpdir(), 'zonewright-values-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const APP = { name: 'app', image: 'app:1', port: 80 };

async function readText(text: string): Promise<ServiceSpec> {
  const path = join(folder, 'services.yml');
  writeFileSync(path, text);
  return (await readServices(path))['web']!;
}
const read = (more: object): Promise<ServiceSpec> =>
  readText(JSON.stringify({ web: { containers: [{ ...APP, ...more }] } }));

/**
 * `$(NAME)` expansion as the API reference describes it for `Container.args` and `EnvVar.value`. Like the kubelet, it
 * garbles a character outside ASCII after a `$`.
 */
function expand(text: string, variables: ReadonlyMap<string, string>): string {
  let result = '';
  for (let at = 0; at < text.length; at++) {
    const next = text[at] === '$' ? (text[at + 1] ?? '') : '';
    const end = next === '(' ? text.indexOf(')', at) : -1;
    if (end >= 0) {
      result += variables.get(text.slice(at + 2, end)) ?? text.slice(at, end + 1);
      at = end;
    } else if (next === '$') result += text[at++];
    else result += next > '\x7f' ? '$\uFFFD' : text[at];
  }
  return result;
}

/** What the kubelet gives the first container of a service. */
function seenBy(spec: ServiceSpec, shape = servicePodSettingsOf(spec)) {
  const set = statefulSet({ service: 'web', generation: 1, version: 'v', first: 1, shape });
  const pod = (JSON.parse(JSON.stringify(set)) as typeof set).spec.template.spec;
  const { env, args = [], volumeMounts } = pod.containers[0]!;
  const variables = new Map([['KUBERNETES_SERVICE_HOST', '10.96.0.1']]);
  for (const one of env)
    variables.set(one.name, 'value' in one ? expand(one.value, variables) : 'of the pod');
  const sourceOf = (name: string) => pod.volumes.find((volume) => volume.name === name)?.hostPath.path;
  return {
    args: args.map((arg) => expand(arg, variables)),
    environment: Object.fromEntries(
      [...variables].filter(([name]) => !/^(ZONEWRIGHT|KUBERNETES)_/.test(name)),
    ),
    mounts: volumeMounts.map(({ name, mountPath, readOnly }) => [sourceOf(name), mountPath, readOnly]),
  };
}

/** The arguments that `/bin/sh` makes of a line; `undefined` for a syntax error. */
function splitBySh(line: string): string[] | undefined {
  const { status, stdout } = spawnSync('/bin/sh', ['-fc', `printf '%s\\0' first ${line}`], {
    encoding: 'utf8',
  });
  return status === 0 ? stdout.split('\0').slice(1, -1) : undefined;
}

const textOf = (...pieces: string[]) =>
  fc.array(fc.constantFrom(...pieces), { maxLength: 8 }).map((all) => all.join(''));

suite('generated values', () => {
  const awkward = fc.oneof(
    textOf(
      '$',
      '$$',
      '$(',
      ')',
      '$(A)',
      '$(B)',
      '$(ZONEWRIGHT_NODE)',
      '$(KUBERNETES_SERVICE_HOST)',
      'é',
      'A',
    ),
    textOf(
      ...Array.from('$%\\\'"`#:{}&*! \t\n\r0é😀\u00a0\u001b'),
      '%i',
      '${A}',
      '0022',
      '1e3',
      'null',
      ': ',
    ),
    fc.string({ unit: 'grapheme' }),
  );
  const values = fc.record({
    args: fc.array(awkward, { maxLength: 3 }),
    environment: fc.dictionary(fc.constantFrom('A', 'B', 'lower', 'constructor'), awkward, {
      noNullPrototype: true,
    }),
  });
  const name = awkward
    .map((text) => `x${text.replaceAll('/', '')}_`)
    .filter((text) => !/:(r[ow]|z),/i.test(text));

  test('arrive as written, in each style of YAML', () =>
    fc.assert(
      fc.property(
        values,
        name,
        fc.constantFrom('', ':ro', ':rw'),
        fc.constantFrom('PLAIN', 'QUOTE_SINGLE', 'QUOTE_DOUBLE'),
        async ({ args, environment }, last, mode, defaultStringType) => {
          const container = { ...APP, args, environment, volumes: { [`/srv/${last}`]: `/${last}${mode}` } };
          const style = { defaultStringType, lineWidth: 0, blockQuote: false, doubleQuotedAsJSON: true };
          const spec = await readText(stringify({ web: { containers: [container] } }, style));
          assert.deepEqual(seenBy(spec), {
            args,
            environment,
            mounts: [[`/srv/${last}`, `/${last}`, mode !== ':rw']],
          });
        },
      ),
      { seed, numRuns: 400 },
    ));

  test('keep their spelling without quotes, where YAML would read a number or a boolean', () =>
    fc.assert(
      fc.property(
        fc.oneof(
          fc.stringMatching(/^[-+]?(0[xo]?)?[0-9]{1,22}(\.[0-9]{0,3})?([eE][0-9]{1,3})?$/),
          fc.constantFrom('0022', '1.10', 'true', 'False', 'no', '.inf', '2030-01-31', '1_000'),
        ),
        async (text) => {
          const more = `args: [${text}], environment: {A: ${text}}`;
          const spec = await readText(`web: {containers: [{name: app, image: a, port: 80, ${more}}]}`);
          assert.deepEqual(seenBy(spec), { args: [text], environment: { A: text }, mounts: [] });
        },
      ),
      { seed, numRuns: 100 },
    ));

  test('are escaped only where the kubelet would change them', async () => {
    await fc.assert(
      fc.property(values, (given) => {
        // Such a variable expands to its own reference.
        fc.pre(Object.entries(given.environment).every(([key, value]) => value !== `$(${key})`));
        const spec = serviceSchema.parse({ containers: [{ ...APP, ...given }] });
        const { escaped = false, ...unescaped } = servicePodSettingsOf(spec);
        const { args, environment } = seenBy(spec, unescaped);
        assert.equal(escaped, !isDeepStrictEqual([args, environment], [given.args, given.environment]));
      }),
      { seed, numRuns: 1_000 },
    );
  });

  test('in a line are split as /bin/sh splits them, or refused where it refuses them', () => {
    // Only what sh does not expand or run: `$`, backticks and newlines are escaped or quoted.
    const plain = ['a', 'n', 'é', ' ', '\t', '\r', '\u00a0', '\\\\', '\\d', '\\"', '\\$', '\\`', '\\\n'];
    const part = fc.oneof(
      textOf(...plain, "\\'", '\\ '),
      textOf(...plain, '\\', '"', '$', '`', '\n').map((text) => `'${text}'`),
      textOf(...plain, "'", '\n', '$ ').map((text) => `"${text}"`),
    );
    const end = fc.constantFrom('', '', '', '\\', "'a", '"a', `' "a\\\\"`);
    return fc.assert(
      fc.property(fc.array(part, { maxLength: 5 }), end, async (parts, last) => {
        const args = parts.join('') + last;
        const expected = splitBySh(args);
        if (expected === undefined) await assert.rejects(read({ args }), /a closing quote/);
        else assert.deepEqual(seenBy(await read({ args })).args, expected);
      }),
      { seed, numRuns: 300 },
    );
  });
});

suite('a line of arguments', () => {
  for (const [line, expected] of [
    ['serve --match "^\\d+\\.log$"', ['serve', '--match', '^\\d+\\.log$']],
    ['serve \\\n  --port 8080\n', ['serve', '--port', '8080']],
    ['"\\$HOME" \'a\\\\b\'"c"', ['$HOME', 'a\\\\bc']],
    ['10\u00a0km C:\\', ['10\u00a0km', 'C:\\']],
  ] as const)
    test(`${JSON.stringify(line)} is split as by sh`, async () => {
      assert.deepEqual(splitBySh(line), expected);
      assert.deepEqual(seenBy(await read({ args: line })).args, expected);
    });

  test('expands nothing and has no operators', async () => {
    const args = ['$HOME', '$$', '$(id)', '*', '~', '#1', 'a;b', '|', '>out'];
    assert.deepEqual(seenBy(await read({ args: `${args.join('\n')} $'a\\n'` })).args, [...args, '$a\\n']);
  });
});

test('a container called "constructor" gets no arguments or port that it did not ask for', async () => {
  const spec = await readText(
    JSON.stringify({ web: { containers: [{ name: 'constructor', image: 'a:1' }, APP] } }),
  );
  const set = statefulSet({
    service: 'web',
    generation: 1,
    version: 'v',
    first: 1,
    shape: servicePodSettingsOf(spec),
  });
  const { args, ports } = set.spec.template.spec.containers[0]!;
  assert.deepEqual([args, ports], [undefined, undefined]);
});

suite('services.yml is refused with', () => {
  for (const [what, more, message] of [
    [
      'an open quote',
      { args: "serve --title Bob's shop" },
      /containers\[0\]\.args: .*Bob's shop.* a closing quote/,
    ],
    ['NUL in an argument', { args: ['a', 'b\0'] }, /args\[1\]: .* without a NUL/],
    ['NUL in a line', { args: 'a b\0' }, /args: .* without a NUL/],
    ['NUL in a variable', { environment: { A: '\0' } }, /environment\.A: .* without a NUL/],
    ['half a surrogate pair', { environment: { A: '\ud83d' } }, /environment\.A: .* valid Unicode/],
    ['an argument of 128 KiB', { args: ['é'.repeat(65_536)] }, /at most 131071 bytes.* it has 131072/],
    [
      'one path with and without ":ro"',
      { volumes: { '/srv/a': '/a', '/srv/b': '/a:ro' } },
      /two volumes cannot have the same mount point/,
    ],
  ] as const)
    test(what, () => assert.rejects(read(more), message));

  for (const target of [
    '/data:RW',
    '/data:rw,z',
    '/data:Z',
    '/data:cached',
    '/data:',
    '/data:ro:rw',
    '/data: ro',
    '/srv/data:/data',
  ])
    test(`the mount path ${target}`, () =>
      assert.rejects(
        read({ volumes: { '/srv/data': target } }),
        /volumes.*followed by ":ro", ":rw" or nothing/,
      ));
});

suite('plans', () => {
  const stored = (more: object): ServiceSpec =>
    serviceSchema.parse({ num_instances: 1, containers: [{ ...APP, ...more }] });
  const plan = (spec: ServiceSpec, version?: string, specified = spec): ServiceChange | undefined =>
    planServiceChange({
      zone: 'zone03',
      service: 'web',
      domain: 'zone03.example.com',
      spec,
      specified,
      running: version === undefined ? [] : [{ generation: 1, version, first: 1, count: 1 }],
      workers: someWorkers(1),
      options: rollOptionsSchema.parse({}),
    });

  test('a new service shows its arguments, variables and volumes', async () => {
    const spec = await read({
      args: 'serve --title "two words"',
      environment: { B: 'line\nbreak', A: 'pa$$word' },
      volumes: { '/srv/data': '/data:ro', '/srv/out': '/out:rw' },
    });
    assert.deepEqual(serviceChangeText(plan(spec)!, undefined).split('\n').slice(-5), [
      '  args       "serve" "--title" "two words"',
      '  variable   A="pa$$word"',
      '  variable   B="line\\nbreak"',
      '  volume     "/srv/data" at "/data", read-only',
      '  volume     "/srv/out" at "/out", writable',
    ]);
  });

  test('a reference to a variable gets a note, and a command substitution does not', () => {
    assert.deepEqual(serviceSpecWarnings('web', stored({ args: ['--id=$(ZONEWRIGHT_INSTANCE)'] })), [
      `web: container "app" gets $(ZONEWRIGHT_INSTANCE) as written; for the variable's value, start it with sh -c and write "$ZONEWRIGHT_INSTANCE"`,
    ]);
    assert.deepEqual(serviceSpecWarnings('web', stored({ args: ['sh', '-c', 'echo $(hostname) $$'] })), []);
  });

  // The versions were computed by the code of 0.2.0.
  for (const [more, version] of [
    [{ args: ['sh', '-c', 'echo "$(cat /x/$$) $HOME" $'] }, 'cdbe22cc0dc1'],
    [
      { args: `serve --title "a \\"b\\"" 'c d'`, volumes: { '/srv/a': '/a:rw', '/srv/b': '/logs/12:00' } },
      'f94b57602806',
    ],
    [{ environment: { A: '$(B) $(A)', B: '1$' } }, '08c825e0bba8'],
  ] as const)
    test(`${JSON.stringify(more)}, which 0.2.0 passed on intact, keeps its version`, async () => {
      assert.equal(serviceVersionOf(servicePodSettingsOf(await read(more))), version);
    });

  test('a stored service with an open quote keeps its version, so that it can be scaled', () => {
    assert.equal(
      serviceVersionOf(servicePodSettingsOf(stored({ args: "--title Bob's shop" }))),
      '6e43fa363a4a',
    );
  });

  for (const [more, version] of [
    [{ args: ['echo $$'] }, '1a764875a735'],
    [{ args: ['$(ZONEWRIGHT_NODE)'] }, 'a1c7c6af491b'],
    [{ environment: { A: '1', B: '$(A)' } }, 'dedd4fd6d6c7'],
    [{ environment: { A: '$é' } }, 'd1aef4c3d928'],
    [{ args: '--match "^\\d+"' }, 'f58a7c1db4bf'],
    [{ volumes: { '/srv/a': '/data:ro' } }, 'd5aa78c7a9e5'],
  ] as const)
    test(`${JSON.stringify(more)}, which 0.2.0 changed, is rolled once with a note`, () => {
      const spec = stored(more);
      const text = serviceChangeText(plan(spec, version)!, spec);
      assert.match(text, /^web: replace .*\n {2}(args|variable|volume) .*note: the old instances differ/s);
      const next = stored({ ...more, image: 'app:2' });
      assert.doesNotMatch(
        serviceChangeText(plan(next, serviceVersionOf(servicePodSettingsOf(spec)), spec)!, spec),
        /old instances differ/,
      );
    });
});
