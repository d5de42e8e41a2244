/** What a user writes is never widened, dropped or changed silently, and ordinary forms are accepted. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { parseDuration } from '../../clients/cli/shared/operation-options.ts';
import { readNotificationReceivers } from '../../clients/notify/settings.ts';
import { cadenceFromOptions } from '../../clients/schedules/cadence-options.ts';
import { renderSystemdUnit } from '../../clients/serve/systemd-unit.ts';
import { loadContext } from '../../connections/contexts.ts';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { parseCron } from '../../domain/cron.ts';
import { DAY } from '../../domain/durations.ts';
import { translateDockerOptions } from '../../domain/services/spec/docker-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { containerArgs, formatContainerArgsAndEnv } from '../../domain/services/spec/values.ts';
import { cadenceOf } from '../../domain/zone/spec/backups.ts';
import { existingZoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { assertNoUrlCredentialsInServices } from '../../planning/input/credentials-in-files.ts';
import { readPkiCatalogs } from '../../planning/services/read-catalogs.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { isTimeZone } from '../../domain/local-time.ts';

const home = mkdtempSync(join(tmpdir(), 'misread-files-'));
after(() => rmSync(home, { recursive: true }));
process.env['ZONEWRIGHT_HOME'] = home;
mkdirSync(join(home, 'contexts'));

const sample = (name: string) => join(import.meta.dirname, '../fixtures/inputs', name);
const textOf = (name: string) => readFileSync(sample(name), 'utf8');

function file(text: string, name = 'file.yaml') {
  writeFileSync(join(home, name), text);
  return join(home, name);
}

const ZONE = textOf('backups-refused.yaml').replace(/^dns:.*/ms, '');
const zone = async (more: string) => (await readZoneSpec(file(ZONE + more))).spec;

const CONTEXT = textOf('approvals-empty-zones.yaml').replace(/^approvals:.*/ms, '');
function context(text: string) {
  file(text, 'contexts/prod.yaml');
  return loadContext('prod');
}

const SERVICE = 'shop:\n  containers:\n    - name: shop\n      image: a:1\n      port: 8080\n';
const service = async (more: string) => (await readServices(file(SERVICE + more)))['shop']!;
const container = async (key: string, value: string) =>
  translateDockerOptions(await service(`      ${key}: ${value.replaceAll('\n', '\n        ')}\n`))
    .containers[0]!;

const refused = (read: () => unknown, message: RegExp) =>
  assert.rejects(async () => read(), { name: 'InvalidInput', message });

async function warningsOf(read: () => unknown) {
  const warnings: string[] = [];
  await withWarningsSentTo((line) => warnings.push(line), read);
  return warnings.join('\n');
}

suite('an emptied allow-list or switch is refused', () => {
  const receiver = (more: string) =>
    readNotificationReceivers(file(`receivers:\n  a:\n    command: [a]\n    ${more}`));
  const cases: readonly (readonly [() => unknown, RegExp])[] = [
    [() => context(textOf('approvals-empty-zones.yaml')), /line 14: approvals\.rules\[0\]\.zones: \(empty\)/],
    [
      () => readZoneSpec(sample('zone-empty-sections.yaml')),
      /line 32: selfReplace: \(empty\).*line 30: containerImages\.from: \(empty\)/s,
    ],
    [() => context(CONTEXT.replace('.com }', '.com, zones: }')), /environment\.zones: \(empty\)/],
    [() => context(CONTEXT.replace('dev }', 'dev, tls: }')), /temporal\.tls: \(empty\)/],
    [() => zone('containerImages: { from: ~ }'), /containerImages\.from: ~/],
    [() => zone('dns: { forwarding: { allow: } }'), /dns\.forwarding\.allow: \(empty\)/],
    [() => receiver('zones:'), /receivers\.a\.zones: \(empty\)/],
    [() => receiver('types:'), /receivers\.a\.types: \(empty\)/],
    [() => service('  strategy: { canary: }'), /strategy\.canary: \(empty\)/],
    [() => service('  strategy: { error_threshold: false }'), /error_threshold: false/],
    [() => zone('certificates: false'), /certificates: false/],
  ];
  for (const [read, message] of cases) test(message.source, () => refused(read, message));

  test('the explicit forms have their values', async () => {
    assert.deepEqual((await zone('selfReplace: {}')).selfReplace, { afterSeconds: 300, most: 3 });
    assert.equal((await zone('selfReplace: false')).selfReplace, undefined);
    assert.deepEqual((await zone('dns: { forwarding: { allow: [], deny: } }')).dns.forwarding, {
      allow: [],
      deny: [],
    });
  });

  test('null from a program still means that a key is not set', async () => {
    const contents = { ...(await zone('')), containerImages: { from: null } };
    assert.deepEqual((await readZoneSpec({ name: 'spec', contents })).spec.containerImages, {
      digests: false,
    });
  });

  test('an emptied approval policy gives a warning', async () => {
    assert.match(await warningsOf(() => context(`${CONTEXT}approvals:\n  # rules: []`)), /every user may/);
    assert.equal(await warningsOf(() => context(`${CONTEXT}approvals: false`)), '');
  });
});

suite('docker_options', () => {
  test('a misspelt option is an error, and the comments beside it have no effect', async () => {
    await refused(
      () => readServices(sample('docker-comment.yml')),
      /line 6: .*"--memroy 512m".*"--memory"\?$/,
    );
    const { shop } = await readServices(file(textOf('docker-comment.yml').replace('memroy', 'memory')));
    const { containers, refused: others } = translateDockerOptions(shop!);
    const [{ resources, volumes, environment } = assert.fail()] = containers;
    assert.deepEqual([resources, volumes, environment, others], [{ memory: '512Mi' }, {}, undefined, []]);
  });

  test('quotes in a list are read as a shell reads them', async () => {
    const translated = translateDockerOptions((await readServices(sample('docker-quotes.yml')))['shop']!);
    assert.deepEqual(translated.containers[0]?.environment, {
      A: 'hello world',
      B: 'hello world',
      C: '1',
      D: '2',
    });
    assert.ok(formatContainerArgsAndEnv(translated).includes('health-cmd "wget -q localhost:8080"'));
  });

  for (const [written, environment] of [
    ["|\n# Bob's -e X=1 -e Y=2\n-e A=1 # it's needed\n-e 'B=# 2' -e C=a#b", { A: '1', B: '# 2', C: 'a#b' }],
    ['|\n-e A=1 \\\n#-e B=2\n-e C=3', { A: '1', C: '3' }],
    ['|\n# -e A=1', undefined],
    ["\n- --env='A=b c'\n- -eB='c d'", { A: 'b c', B: 'c d' }],
    ['\n- --env=A=b c\n- --env=B={"a":"b"}\n- --env=C=it\'s', { A: 'b c', B: '{"a":"b"}', C: "it's" }],
    ['\n- --env=A=-Xmx1g -Dx="y"\n- -e\n- B="c"', { A: '-Xmx1g -Dx="y"', B: '"c"' }],
  ] as const)
    test(JSON.stringify(written), async () =>
      assert.deepEqual((await container('docker_options', written)).environment, environment),
    );

  for (const [written, message] of [
    ['>\n-e A=1\n# -e B=2\n-e C=3', /unclear which options/],
    ["-e A=Bob's", /unclosed quote/],
    ['-e A=1 stray', /"stray"/],
  ] as const)
    test(`${JSON.stringify(written)} is refused`, () =>
      refused(() => container('docker_options', written), message));

  test('an option without a counterpart is refused, and an entry with two readings gives a warning', async () => {
    await refused(() => container('docker_options', '--blkio-weight 10'), /no counterpart/);
    assert.match(
      await warningsOf(() => container('docker_options', '[--env=A=1 --read-only]')),
      /as one option/,
    );
  });

  test('a stored service keeps the options that it runs with', () => {
    const containers = [{ name: 'a', image: 'a:1', port: 80, docker_options: '# -e A=1' }];
    const stored = servicesSchema.parse({ a: { containers } })['a']!;
    assert.deepEqual(translateDockerOptions(stored).containers[0]?.environment, { A: '1' });
  });

  test('5,000 variables take less than two seconds of CPU time', async () => {
    const options = Array.from({ length: 5_000 }, (_, at) => `-e V${at}=1`).join(' ');
    const before = process.cpuUsage();
    assert.equal(Object.keys((await container('docker_options', options)).environment ?? {}).length, 5_000);
    assert.ok(process.cpuUsage(before).user < 2e6, `${process.cpuUsage(before).user} µs`);
  });
});

test('a line of args can be commented out, and any other "#" is text', async () => {
  const args = containerArgs(await container('args', "|\n--to\n#general\n# --debug\n-c '\n# kept' # too"));
  assert.deepEqual(args, ['--to', '#general', '-c', '\n# kept', '#', 'too']);
});

test('where an inline document needs text, a rounded number is refused and a fraction gives a warning', async () => {
  const { services: contents } = JSON.parse(textOf('inline-numbers.json'));
  await refused(
    () => readServices({ name: 'services', contents }),
    /\n {2}a\.containers\[0\]\.environment\.ID: .* — expected text/,
  );
  delete contents.a.containers[0].environment.ID;
  const warnings = [];
  await withWarningsSentTo(
    (line) => warnings.push(line),
    () => readServices({ name: 'services', contents }),
  );
  assert.match(warnings.join(), /the number 1\.1 is read as the text "1\.1"/);
  Object.assign(contents.a.containers[0], {
    environment: { V: '1.10', N: 8, B: true },
    resources: { cpu: 0.5 },
  });
  const { a } = await readServices({ name: 'services', contents });
  assert.deepEqual(a?.containers[0]?.environment, { V: '1.10', N: '8', B: 'true' });
});

test('entries outside the data of a PKI catalog are refused', async () => {
  const text = textOf('pki-outdented.yaml');
  const fixed = text.replace('\nkeypairs', '\n  keypairs');
  await refused(() => readPkiCatalogs(sample('pki-outdented.yaml')), /line 15: keypairs: .*under "data"/);
  await refused(
    () => readPkiCatalogs(file(text.replace('\nkeypairs', '\n---\nkeypairs'))),
    /line 16: keypairs/,
  );
  await refused(() => readPkiCatalogs(file(`${fixed}other:\n  certificates: []`)), /other\.certificates/);
  assert.equal((await readPkiCatalogs(file(`x-shared: { certificates: [] }\n${fixed}`))).length, 5);
});

suite('schedules', () => {
  test('settings that would fail later are refused, but a manifest that has them still opens', async () => {
    const read = () => readZoneSpec(sample('backups-accepted.yaml'));
    await refused(read, /line 32: backups\.keep.*line 31: backups\.timeZone.*line 33: backups\.drill\.into/s);
    const backups = { cron: '0 2 * * *', timeZone: 'Etc/Utc', drill: { every: '7d', into: 5 } };
    assert.deepEqual(existingZoneSpecSchema.parse({ ...(await zone('')), backups }).backups, backups);
  });

  test('@daily, US/Eastern and 1w are accepted', async () => {
    const { backups = assert.fail() } = (await readZoneSpec(sample('backups-refused.yaml'))).spec;
    const cadence = { everyMs: DAY, cron: '@daily', timeZone: 'US/Eastern' };
    assert.deepEqual([cadenceOf(backups), backups.drill], [cadence, { every: '7d' }]);
    assert.deepEqual(cadenceFromOptions({ cron: '@daily', timeZone: 'US/Eastern' }), cadence);
  });

  for (const every of ['1w', '1h30m', '1.5h', '90 min', '600s', '10m30s', '2 days', '1y', '20000m', '1H'])
    test(`every: ${every} is the same as --every`, async () => {
      const { backups = assert.fail() } = await zone(`backups: { every: ${every} }`);
      assert.equal(cadenceOf(backups).everyMs, parseDuration(every));
    });

  for (const [written, plain] of [
    ['@hourly', '0 * * * *'],
    ['@WEEKLY', '0 0 * * 0'],
    ['0 0 ? * sat-sun', '0 0 * * 0,6'],
    ['0 0 * * sun-sun', '0 0 * * 0'],
    ['*/60 */24 * january Monday-FRIDAY', '0 0 * 1 1-5'],
  ] as const)
    test(`cron: ${written}`, () => assert.deepEqual(parseCron(written), parseCron(plain)));

  test('a time zone is an IANA name or alias in its exact case', () => {
    const good = 'UTC GMT CET EST5EDT US/Eastern Etc/UTC Etc/GMT+1 Asia/Kolkata Europe/Kyiv Japan NZ-CHAT';
    const bad = 'utc Etc/Utc Us/Eastern US/EASTERN Asia/KOLKATA PST Pst IST ACT +01:00 SystemV/EST5';
    assert.deepEqual(`${good} ${bad}`.split(' ').filter(isTimeZone), good.split(' '));
  });
});

test('files of 0.2.0: a UI without a scheme loads, and a stored password only gives a warning', async () => {
  await warningsOf(() =>
    assert.equal(context(textOf('context-0.2.0.yaml')).temporal.ui, 'http://localhost:8233'),
  );
  const services = await readServices(sample('url-password-0.2.0.yml'));
  const warnings: string[] = [];
  const check = (recorded: {}) =>
    assertNoUrlCredentialsInServices(services, recorded, 'a', (line) => warnings.push(line));
  await refused(() => check({}), /ZONEWRIGHT_ALLOW_URL_CREDENTIALS=1/);
  check({ shop: { spec: services['shop'] } });
  assert.match(warnings.join(), /already saved/);
});

test('a piped secret loses its last newline only if it is a single line', () => {
  const module = JSON.stringify(new URL('../../clients/secrets/read-value.ts', import.meta.url));
  const script = `process.stdout.write(await (await import(${module})).readSecretValue('key'))`;
  const read = (input: string) =>
    spawnSync(process.execPath, ['--input-type=module', '-e', script], { input, encoding: 'utf8' }).stdout;
  const key = '-----BEGIN KEY-----\nAAAA\n-----END KEY-----\n';
  assert.deepEqual([key, 'word\n', 'word\r\n', 'word'].map(read), [key, 'word', 'word', 'word']);
});

test('a folder name cannot add a setting to the systemd unit', (t) => {
  const settings = { context: context(CONTEXT), health: 'off', metrics: 'off', workerMetrics: 'off' };
  const cwd = t.mock.method(process, 'cwd', () => '/srv/a b%');
  assert.match(renderSystemdUnit(settings as never), /^WorkingDirectory=\/srv\/a b%%$/m);
  for (const folder of ['/srv/a\nUser=root', '/srv/a\\']) {
    cwd.mock.mockImplementation(() => folder);
    assert.throws(() => renderSystemdUnit(settings as never), /into a systemd unit/);
  }
});
