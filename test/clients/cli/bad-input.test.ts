/** Errors in a user's files are reported with their path, value and expectation before anything starts. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { parse as parseYaml, stringify } from 'yaml';
import { createTestUser, type CliResult } from './cli.ts';
import { runWithEnv } from './in-process.ts';

const EXAMPLE = join(import.meta.dirname, '../../../examples/zone.yaml');

/** A user whose context has unreachable addresses, so any call to Temporal or AWS fails with a different error. */
function offlineUser(t: TestContext): { folder: string; run: (...args: string[]) => Promise<CliResult> } {
  const { folder, env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const nowhere = {
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: 'us-east-1', endpoint: 'http://127.0.0.1:1' },
    store: { bucket: 'nowhere' },
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
  writeFileSync(join(contexts, 'nowhere.yaml'), stringify(nowhere));
  const credentials = { AWS_ACCESS_KEY_ID: 'AKIANOBODY', AWS_SECRET_ACCESS_KEY: 'of-nobody' };
  const whole = { ...env, ...credentials, ZONEWRIGHT_CONTEXT: 'nowhere' };
  return { folder, run: (...args) => runWithEnv(whole, ...args) };
}

/** Asserts exit code 2, an error that matches every pattern, empty stdout and no stack trace. */
function assertRefused({ code, stdout, stderr }: CliResult, ...patterns: readonly (string | RegExp)[]): void {
  assert.equal(code, 2, stderr);
  assert.equal(stdout, '');
  assert.match(stderr, /^error: /m);
  for (const words of patterns) {
    if (typeof words === 'string') assert.ok(stderr.includes(words), `"${words}" in:\n${stderr}`);
    else assert.match(stderr, words);
  }
  assert.doesNotMatch(stderr, /^\s+at /m, 'no stack trace is printed');
}

/** Returns a copy of a document with the value at a dotted path replaced. */
function withValue(document: unknown, path: string, value: unknown): unknown {
  const copy = structuredClone(document) as Record<string, unknown>;
  const keys = path.split('.');
  const last = keys.pop() ?? '';
  let at: Record<string, unknown> = copy;
  for (const key of keys) at = at[key] as Record<string, unknown>;
  at[last] = value;
  return copy;
}

const AVAILABILITY_ZONES = ['us-east-1a', 'us-east-1b', 'eu-west-1c'];

/** Each case has a path in the example zone file, an invalid value, and the expected error line. */
const ZONES: readonly (readonly [path: string, value: unknown, line: string | RegExp])[] = [
  ['networks', {}, 'networks: {} — expected no such key; did you mean "network"?'],
  [
    'kubernetes.podCIDR',
    '10.0.0.0/8',
    /kubernetes\.podCIDR: .* — expected no such key; did you mean "podCidr"\?/,
  ],
  [
    'kubernetes.podCidr',
    '8.8.0.0/16',
    /kubernetes\.podCidr: "8\.8\.0\.0\/16" — expected a range of private addr/,
  ],
  [
    'kubernetes.podCidr',
    '10.64.0.7/16',
    /podCidr: "10\.64\.0\.7\/16" — expected "10\.64\.0\.0\/16", the network address of that range/,
  ],
  [
    'kubernetes.podCidr',
    '10.64.0.0/30',
    /podCidr: "10\.64\.0\.0\/30" — expected an IPv4 range from \/8 to \/24/,
  ],
  ['kubernetes.serviceCidr', '10.64.0.0/16', /serviceCidr: "10\.64\.0\.0\/16" — expected .*podCidr/],
  ['kubernetes.podCidr', 'fd00::/64', /podCidr: "fd00::\/64" — expected an IPv4 range/],
  ['kubernetes.version', '1.36', /kubernetes\.version: "1\.36" — expected a version in three parts/],
  ['kubernetes.version', '1.99.0', /kubernetes\.version: "1\.99\.0" — expected a supported version/],
  ['availabilityZones', AVAILABILITY_ZONES, /availabilityZones\[2\]: "eu-west-1c" — expected .*us-east-1/],
  ['availabilityZones', ['us-east-1a'], /availabilityZones: .* — expected 3 availability zones/],
  ['zone', 16, 'zone: 16 — expected a whole number from 0 to 15'],
  ['zone', 'three', 'zone: "three" — expected a whole number from 0 to 15'],
  ['image.recipe', 'images/none', /image\.recipe: "images\/none" — expected a folder with a recipe\.yaml/],
  ['network.ipv6', true, 'network.ipv6: true — expected false or no value: IPv6 is not supported yet'],
  [
    'border.spot',
    true,
    /border\.spot: true — expected false or no value: only worker nodes can be spot instances/,
  ],
  ['workers.0.spot', { maxPrice: '0.1' }, /workers\[0\]\.spot\.maxPrice/],
  ['network.nat', 'border', /network\.nat: "border" — expected .*none/],
  ['director.count', 2, /director\.count: 2 — expected 1, 3 or 5/],
  [
    'environment.domain',
    'Prod.example.com',
    /environment\.domain: "Prod\.example\.com" — expected a domain in lower/,
  ],
];

describe('an invalid zone file', () => {
  const example = parseYaml(readFileSync(EXAMPLE, 'utf8')) as unknown;
  for (const [path, value, line] of ZONES) {
    test(`is refused for ${path}: ${JSON.stringify(value)}`, async (t) => {
      const { folder, run } = offlineUser(t);
      const file = join(folder, 'zone.yaml');
      const local = withValue(example, 'image.recipe', join(EXAMPLE, '../images/zone'));
      writeFileSync(file, stringify(withValue(local, path, value)));
      assertRefused(await run('zone', 'plan', file), file, line);
    });
  }

  test('makes zone create report all errors at once', async (t) => {
    const { folder, run } = offlineUser(t);
    const file = join(folder, 'zone.yaml');
    writeFileSync(file, stringify(withValue(withValue(example, 'zone', 99), 'region', 'mars')));
    assertRefused(
      await run('zone', 'create', file, '--yes'),
      'zone: 99',
      'region: "mars" — expected an AWS region',
    );
  });

  test('is refused if it is missing, a folder or not valid YAML', async (t) => {
    const { folder, run } = offlineUser(t);
    assertRefused(
      await run('zone', 'plan', join(folder, 'none.yaml')),
      'none.yaml',
      'expected a file that exists',
    );
    assertRefused(await run('zone', 'plan', folder), 'expected a file, not a folder');
    const file = join(folder, 'zone.yaml');
    writeFileSync(file, 'zone: 3\nregion: [us-east-1\n');
    assertRefused(await run('zone', 'plan', file), /line \d+: .* — expected YAML/);
    writeFileSync(file, 'zone: 3\nzone: 4\n');
    assertRefused(await run('zone', 'plan', file), /line 2: "zone: 4" — expected each key once/);
  });
});

const RECIPE = {
  name: 'small',
  instanceType: 't3.small',
  files: [{ to: '/etc/text', path: 'text' }],
  test: { commands: [{ run: 'true' }] },
};

/** Each case has a path in the recipe, an invalid value, and the expected error line. */
const RECIPES: readonly (readonly [path: string, value: unknown, line: string | RegExp])[] = [
  ['package', ['curl'], /package: .* — expected no such key; did you mean "packages"\?/],
  ['files.0.path', 'txt', /files\[0\]\.path: "txt" — expected /],
  ['files.0.path', '../text', /files\[0\]\.path: "\.\.\/text" — expected a path inside the recipe folder/],
  ['files.0.to', 'etc/text', /files\[0\]\.to: "etc\/text" — expected an absolute path/],
  ['files.0.mode', '644', /files\[0\]\.mode: "644" — expected an octal mode in quotes/],
  ['files.0', { to: '/bin/x', tool: 'kubelt' }, /files\[0?\]\.tool: "kubelt" — expected one of .*kubelet/],
  ['files.0', { to: '/bin/x', url: 'https://example.com/x' }, /files\[0\]\.sha256: .* — expected /],
  ['install', 'setup.sh', /install: "setup\.sh" — expected /],
  ['units', [{ path: 'units/none.service' }], /units\[0\]\.path: "units\/none\.service" — expected /],
  ['architecture', 'mips', /architecture: "mips" — expected /],
  ['name', 'Small One', /name: "Small One" — expected /],
];

describe('an invalid recipe', () => {
  const write = (folder: string, recipe: unknown): void => {
    writeFileSync(join(folder, 'text'), 'hello\n');
    writeFileSync(join(folder, 'recipe.yaml'), stringify(recipe));
  };
  for (const [path, value, line] of RECIPES) {
    test(`is refused for ${path}: ${JSON.stringify(value)}`, async (t) => {
      const { folder, run } = offlineUser(t);
      write(folder, withValue(RECIPE, path, value));
      assertRefused(await run('image', 'bake', folder), 'recipe', line);
    });
  }

  test('is refused if its folder or recipe.yaml is missing', async (t) => {
    const { folder, run } = offlineUser(t);
    assertRefused(await run('image', 'bake', folder), 'recipe.yaml');
    assertRefused(await run('image', 'bake', join(folder, 'none')), join(folder, 'none'));
  });

  test('is refused if a download has the wrong checksum or returns 404', async (t) => {
    const { folder, run } = offlineUser(t);
    const server = createServer((request, response) => {
      response.statusCode = request.url === '/there' ? 200 : 404;
      response.end('something else');
    }).listen(0, '127.0.0.1');
    t.after(() => server.close());
    await new Promise((resolve) => server.once('listening', resolve));
    const { port } = server.address() as AddressInfo;
    const sha256 = createHash('sha256').update('what was meant').digest('hex');
    const actual = createHash('sha256').update('something else').digest('hex');
    const file = (name: string) => ({ to: '/etc/x', url: `http://127.0.0.1:${port}/${name}`, sha256 });
    write(folder, { ...RECIPE, files: [file('there')] });
    assertRefused(await run('image', 'bake', folder), `http://127.0.0.1:${port}/there`, sha256, actual);
    write(folder, { ...RECIPE, files: [file('gone')] });
    assertRefused(await run('image', 'bake', folder), `http://127.0.0.1:${port}/gone`, '404');
  });
});

describe('an unreachable server', () => {
  const nowhere: readonly (readonly [name: string, args: readonly string[], says: RegExp])[] = [
    ['op list', ['op', 'list'], /Cannot reach Temporal at "127\.0\.0\.1:1" \(context "nowhere"\)/],
    ['op approve', ['op', 'approve', 'create-zone03'], /Cannot reach Temporal at "127\.0\.0\.1:1"/],
    ['image list', ['image', 'list'], /Cannot reach "http:\/\/127\.0\.0\.1:1"/],
    ['zone list', ['zone', 'list'], /Cannot reach "http:\/\/127\.0\.0\.1:1"/],
    ['zone plan', ['zone', 'plan', EXAMPLE], /Cannot reach "http:\/\/127\.0\.0\.1:1"/],
    ['zone create', ['zone', 'create', EXAMPLE, '--yes'], /Cannot reach /],
    ['zone destroy', ['zone', 'destroy', 'zone03', '--yes'], /Cannot reach /],
  ];
  for (const [name, args, expected] of nowhere) {
    test(`is reported by "${name}"`, async (t) => assertRefused(await offlineUser(t).run(...args), expected));
  }
});
