import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { withContainerImages } from '../../../planning/services/read-services.ts';
import { InvalidInput } from '../../../domain/errors.ts';
import { parse } from '../../../domain/input/parse.ts';
import { servicesSchema } from '../../../domain/services/spec/spec.ts';
import { createTestUser } from './cli.ts';
import { runWithEnv } from './in-process.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-services-'));
const written = (name: string, text: string): string => {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
};
const GOOD = 'web: {containers: [{name: web, image: "web:1", port: 80}]}\n';

suite('input checks of zonewright service', () => {
  after(() => rmSync(folder, { recursive: true, force: true }));

  for (const [name, args, message] of [
    [
      'a missing file',
      ['plan', 'nowhere.yml'],
      /Cannot use the services\n.*nowhere\.yml" — expected a file that exists/,
    ],
    [
      'a misspelt attribute',
      ['plan', written('a.yml', 'web: {num_instance: 2}\n')],
      /web\.num_instance: 2 — expected no such key; did you mean "num_instances"\?/,
    ],
    [
      'an instance count of zero',
      ['apply', written('b.yml', GOOD.replace('{c', '{num_instances: 0, c')), '--yes'],
      /num_instances: 0 — expected "all" or a whole number/,
    ],
    ['a duplicate key', ['plan', written('c.yml', `${GOOD}${GOOD}`)], /line 2: .* — expected each key once/],
    [
      'a roll without --image or --file',
      ['roll', 'zone03', 'web', '--yes'],
      /Cannot roll "web": no image or file is specified\n {2}expected: --image or --file/,
    ],
    [
      'a service that is not in the file',
      ['roll', 'zone03', 'wbe', '--file', written('d.yml', GOOD)],
      /Cannot find service "wbe"[^]*did you mean "web"\?/,
    ],
    [
      'a fractional batch size',
      ['apply', written('e.yml', GOOD), '--batch', '1.5'],
      /Expected a whole number of at least 1/,
    ],
    [
      'an unknown --on-failure value',
      ['apply', written('f.yml', GOOD), '--on-failure', 'pray'],
      /--on-failure: "pray" — expected one of ask, roll-back, keep/,
    ],
    ['a command without a context', ['list'], /Cannot tell which context to use/],
  ] as const) {
    test(`${name} is refused with exit code 2`, async (t) => {
      const { code, stderr } = await runWithEnv(createTestUser(t).env, 'service', ...args);
      assert.match(stderr, message);
      assert.equal(code, 2);
    });
  }

  test('--image must name a container if the service has several', () => {
    const file = {
      web: {
        containers: [
          { name: 'app', image: 'app:1', port: 80 },
          { name: 'cache', image: 'cache:1' },
        ],
      },
    };
    const spec = parse(servicesSchema, file, 'test')['web']!;
    const images = withContainerImages('web', spec, [
      'cache=registry.example.com:5000/cache:2',
    ]).containers.map(({ image }) => image);
    assert.deepEqual(images, ['app:1', 'registry.example.com:5000/cache:2']);
    for (const [given, message] of [
      ['cache:2', /<container>=<image>, where <container> is one of app, cache/],
      ['cahce=cache:2', /did you mean "cache"\?/],
      ['app=App', /the name of a container image/],
    ] as const)
      assert.throws(
        () => withContainerImages('web', spec, [given]),
        (error) => error instanceof InvalidInput && message.test(error.message),
      );
  });
});
