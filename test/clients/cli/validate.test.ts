/** `zonewright validate`, with no context and no servers. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { buildProgram } from '../../../clients/cli/program.ts';
import { withSchemaLine } from '../../../clients/project/templates.ts';
import { runInProcess } from './in-process.ts';
import { asYaml, deployment, object } from '../../services/manifest-fixtures.ts';

const ROOT = join(import.meta.dirname, '../../..');
const home = mkdtempSync(join(tmpdir(), 'validate-'));
after(() => rmSync(home, { recursive: true }));
process.env['ZONEWRIGHT_HOME'] = home;
process.env['XDG_DATA_HOME'] = home;
process.env['XDG_STATE_HOME'] = home;
process.env['ZONEWRIGHT_CACHE'] = join(home, 'cache');

function file(name: string, text: string) {
  mkdirSync(dirname(join(home, name)), { recursive: true });
  writeFileSync(join(home, name), text);
  return join(home, name);
}

async function validate(...args: string[]) {
  const { code, document, stdout, stderr } = await runInProcess('validate', ...args);
  assert.ok(document?.format === 'validation/1', stderr);
  assert.equal(code, document.valid ? 0 : 2);
  const errors = document.files.flatMap((one) => one.errors.map(({ line, path }) => `${line} ${path}`));
  return { ...document, errors, stdout };
}

const ZONE = readFileSync(join(ROOT, 'test/fixtures/inputs/backups-refused.yaml'), 'utf8');

test('the examples are valid, and their kinds are detected', async () => {
  const services = globSync(join(ROOT, 'examples/services/*.yml'));
  const others = ['zone.yaml', 'pki-catalog.yaml', 'images/zone/recipe.yaml', 'images/zone'];
  const { files, valid, stdout } = await validate(
    ...others.map((name) => join(ROOT, 'examples', name)),
    ...services,
  );
  assert.ok(valid, stdout);
  const kinds = ['zone', 'pki', 'recipe', 'recipe', ...services.map(() => 'services')];
  assert.deepEqual(
    files.map(({ kind }) => kind),
    kinds,
  );
  assert.ok(!existsSync(join(home, 'cache')), 'no tool is fetched');
});

test('a zone file gives its machines and monthly price, also without a zone number', async () => {
  const { files, stdout } = await validate(file('a.yaml', ZONE.replace('zone: 5\n', '')));
  const types = files[0]?.machines?.map(({ role, instanceType }) => `${role} ${instanceType}`);
  assert.deepEqual(types, ['border t3.small', 'director t3.medium', 'worker t3.medium', 'worker t3.medium']);
  assert.match(
    stdout,
    /worker-1 +t3\.medium +us-east-1[abc]\n.*cost: about \$\d+ a month: 4 instances \$106/s,
  );
  const prices = file(
    'prices.yaml',
    'asOf: 2026-01-01\nregions: { us-east-1: { instances: { t3.small: 1 } } }',
  );
  assert.equal((await validate(join(home, 'a.yaml'), '--prices', prices)).files[0]?.costs?.monthly, 730);
});

test('each sample has exactly its errors, with their lines', async () => {
  const expected = {
    'approvals-empty-zones.yaml': ['14 approvals.rules[0].zones'],
    'backups-accepted.yaml': ['31 backups.timeZone', '32 backups.keep', '33 backups.drill.into'],
    'backups-refused.yaml': [],
    'context-0.2.0.yaml': [],
    'docker-comment.yml': ['6 shop.containers[0].docker_options'],
    'docker-quotes.yml': [],
    'pki-outdented.yaml': ['15 keypairs'],
    'url-password-0.2.0.yml': ['6 shop.containers[0].environment.DATABASE_URL'],
    'zone-empty-sections.yaml': ['30 containerImages.from', '32 selfReplace'],
  };
  for (const [name, errors] of Object.entries(expected))
    assert.deepEqual((await validate(join(ROOT, 'test/fixtures/inputs', name))).errors, errors, name);
});

test('lines are found for missing keys, keys with dots, list entries and merged keys, with CRLF too', async () => {
  const text = ZONE.replace('  instanceType: t3.small\n', '')
    .replace('[80, 443]', '\n    - 80\n    - eighty')
    .replace('general', '"no spaces"')
    .replace('ttlSeconds: 60', '<<:\n    ttl: 60');
  const expected = [
    '16 border.instanceType',
    '19 border.publicPorts[1]',
    '27 workers[0].labels.example.com/pool',
    '30 dns.ttl',
  ];
  for (const end of ['\n', '\r\n']) {
    const { errors, stdout } = await validate(file('b.yaml', text.replaceAll('\n', end)));
    assert.deepEqual(errors, expected);
    assert.match(
      stdout,
      /b\.yaml:30: dns\.ttl: 60 — expected no such key.*\n.*b\.yaml: 4 errors in this zone file/,
    );
  }
});

test('a file that is missing, is not YAML or has no known kind does not stop the others', async () => {
  const unknown = file('c.yaml', 'a: 1');
  const { files, errors } = await validate(
    join(home, 'none'),
    file('d.yaml', 'a: 1\na: 2'),
    unknown,
    'builtin:zone',
  );
  assert.deepEqual(errors, ['null file', '2 null', 'null file']);
  assert.deepEqual(
    files.map(({ kind }) => kind),
    [null, null, null, 'recipe'],
  );
  assert.deepEqual((await validate(unknown, '--kind', 'services')).errors, ['1 a']);
  for (const kind of ['zone', 'services', 'recipe', 'context', 'pki'])
    for (const text of ['', 'words', '- a'])
      assert.equal((await validate(file('e.yaml', text), '--kind', kind)).valid, false, `${kind}: ${text}`);
});

test("a zone's recipe and manifests are checked too", async () => {
  const recipe = file('image/recipe.yaml', 'extends: builtin:zone\nfiles:\n  - { path: gone, to: /opt/a }\n');
  file('app.yaml', 'kind: ConfigMap\n');
  const text = `${ZONE.replace('builtin:zone', 'image')}resources:\n  - { name: a, chart: ./a }\n  - { name: b, path: app.yaml }\n`;
  const [{ errors, warnings } = assert.fail()] = (await validate(file('f.yaml', text))).files;
  const places = new Set(errors.map((one) => `${one.file}:${one.line}`));
  assert.deepEqual([...places], [`${join(home, 'f.yaml')}:35`, `${recipe}:3`]);
  assert.match(warnings.join(), /chart of "a" is not checked/);
});

test('a strategy that allows no roll is refused, in a service that is named like a key of a zone file', async () => {
  const text =
    'api:\n  num_instances: 60\n  containers: [{ name: a, image: a:1, port: 80 }]\n  strategy:\n    batch: 1';
  assert.deepEqual((await validate(file('g.yaml', text))).errors, ['5 api.strategy.batch']);
});

test('it reads a pipe, and loads no AWS or Temporal client', () => {
  const args = [
    '--import',
    join(ROOT, 'test/clients/cli/loaded.ts'),
    join(ROOT, 'clients/cli/main.ts'),
    'validate',
  ];
  const script = 'cat "$0" | "$@" /dev/stdin';
  const words = ['-c', script, file('h.yaml', ZONE), process.execPath, ...args];
  const { stdout, status } = spawnSync('sh', words, { encoding: 'utf8' });
  assert.equal(status, 0);
  assert.match(stdout, /^loaded .*domain\/costs\.ts/m);
  assert.doesNotMatch(stdout, /@aws-sdk\/client-|@temporalio\/client/);
});

const INIT = ['--region', 'eu-central-1', '--domain', 'prod.example.com', '--temporal', 'localhost:1'];

test('init writes valid files that name their schemas', async () => {
  const { document } = await runInProcess('init', join(home, 'project'), ...INIT);
  assert.ok(document?.format === 'project/1');
  const { files, valid } = await validate(...document.written);
  assert.deepEqual([valid, files.map(({ kind }) => kind)], [true, ['context', 'zone', 'services']]);
  for (const { file: path, kind } of files) {
    const [, url = ''] = /^# yaml-language-server: \$schema=(\S+)\n/.exec(readFileSync(path, 'utf8')) ?? [];
    assert.equal(JSON.parse(readFileSync(new URL(url), 'utf8')).title, `zonewright ${kind}`);
  }
  assert.match(withSchemaLine('zone', join(ROOT, 'zone.yaml'), ''), /=\.\/schema\/zone\.schema\.json\n/);
  const privileged = `${readFileSync(document.servicesFile, 'utf8')}      docker_options: --privileged\n`;
  assert.equal((await validate(file('i.yaml', privileged))).valid, false);
});

test('init refuses a misspelt region, and a list whose second item would name the folder', async (t) => {
  const before = process.cwd();
  process.chdir(home);
  t.after(() => process.chdir(before));
  for (const [args, message] of [
    [['--region', 'eu-centrl-1'], /did you mean "eu-central-1"\?/],
    [['--ssh-from', '192.0.2.0/24', '198.51.100.0/24'], /--ssh-from 192\.0\.2\.0\/24,198\.51\.100\.0\/24/],
    [['--availability-zones', 'eu-central-1a,eu-central-1b', 'eu-central-1c'], /commas between/],
  ] as const) {
    const { code, stderr } = await runInProcess('init', ...INIT, ...args);
    assert.equal(code, 2);
    assert.match(stderr, message);
  }
});

test('dashboard accepts --port 0, as its help says', () => {
  const dashboard = buildProgram().commands.find((command) => command.name() === 'dashboard');
  assert.equal(dashboard?.options.find(({ long }) => long === '--port')?.parseArg?.('0', 1), 0);
});

test('Kubernetes manifests are read from a folder, and from the standard input', async () => {
  const folder = dirname(file('k8s/web.yaml', asYaml([deployment('web')])));
  assert.partialDeepStrictEqual(await validate(folder), {
    valid: true,
    files: [{ file: folder, kind: 'services' }],
  });
  file('k8s/port.yaml', asYaml([object('ConfigMap', 'web', { data: { PORT: 8080 } })]));
  assert.match((await validate(folder)).stdout, /port.yaml, line 1 \(ConfigMap web\): data.PORT: 8080/);

  const piped = (input) =>
    spawnSync(process.execPath, [join(ROOT, 'bin/cli.mjs'), 'validate', '-'], { input, encoding: 'utf8' });
  assert.equal(piped(asYaml([deployment('web')])).stdout, 'the standard input: valid services file\n');
  const endless = spawnSync(
    'sh',
    ['-c', 'yes "apiVersion: v1" | "$0" bin/cli.mjs validate -', process.execPath],
    { cwd: ROOT, encoding: 'utf8' },
  );
  assert.match(endless.stdout, /larger than 64 MiB/);
  assert.equal(endless.status, 2);
});

test('a pool that scales gives a range of prices, up to its most expensive type', async () => {
  const pool = '{ instanceType: c5.large, instanceTypes: [m5.large], min: 1, max: 5 }';
  const zone = file('scaling.yaml', ZONE.replace(/^workers:.*\n( .*\n)*/m, `workers: [${pool}]\n`));
  const prices = file(
    'prices.yaml',
    'asOf: 2026-01-01\nregions: { us-east-1: { instances: { c5.large: 1, m5.large: 2, t3.small: 0, t3.medium: 0 } } }',
  );
  const { files, stdout } = await validate(zone, '--prices', prices);
  assert.deepEqual(files[0]?.scaling?.monthly, { min: 730, max: 7300 });
  assert.match(stdout, /scales from 1 to 5\n.*from about \$730 to \$7300 a month/);
});
