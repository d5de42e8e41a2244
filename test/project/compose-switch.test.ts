/** Asks the real Compose what a plain `docker compose up` would start, with and without settings. It needs no engine. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { obtainToolByName } from '../../toolchain/index.ts';
import { skipWithout } from '../optional-tools.ts';
import { CHECKOUT } from './checkout-copy.ts';

interface Service {
  readonly image: string;
  readonly build?: object;
  readonly restart?: string;
  readonly privileged?: boolean;
  readonly ports?: readonly { readonly host_ip: string; readonly published: string }[];
}

interface Model {
  readonly services: Record<string, Service>;
  readonly volumes: Record<string, { readonly name: string }>;
  readonly networks?: Record<string, { readonly name: string }>;
}

interface Invocation {
  /** Files beside docker-compose.yml, by name. */
  readonly files?: Readonly<Record<string, string>>;
  readonly flags?: readonly string[];
  readonly shell?: Readonly<Record<string, string>>;
}

const CONTROL_PLANE = [
  'configure',
  'postgresql',
  'temporal',
  'temporal-namespace',
  'temporal-schema',
  'ui',
  'workers-aws',
  'workers-keeper',
  'workers-pki',
  'workers-workflows',
  'zone-proxy',
];

const EXAMPLE = readFileSync(join(CHECKOUT, '.env.example'), 'utf8');
const SETTINGS = EXAMPLE.replaceAll(/=$/gm, '=value1');

/** The services and resources that Compose enables. Also asserts that it warns of nothing. */
async function modelOf(t: TestContext, { files = {}, flags = [], shell }: Invocation): Promise<Model> {
  const cwd = mkdtempSync(join(tmpdir(), 'zonewright-compose-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  for (const path of ['docker-compose.yml', 'workers/compose'])
    cpSync(join(CHECKOUT, path), join(cwd, path), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const { stdout, stderr } = await promisify(execFile)(
    await obtainToolByName('docker-compose'),
    [...flags, 'config', '--format=json'],
    { cwd, env: { PATH: process.env['PATH'], HOME: cwd, ...shell } },
  );
  assert.equal(stderr, '');
  return JSON.parse(stdout) as Model;
}

const namesOf = ({ services }: Model): string[] => Object.keys(services).toSorted();

suite('a plain "docker compose up"', { skip: await skipWithout('docker-compose') }, () => {
  test('starts only the demo in a fresh clone: unprivileged, on loopback, and without a build', async (t) => {
    const model = await modelOf(t, {});
    assert.deepEqual(namesOf(model), ['demo']);
    const { build, privileged, ports = [] } = model.services['demo'] ?? assert.fail();
    assert.deepEqual([build, privileged], [undefined, undefined]);
    assert.deepEqual(
      ports.map((port) => port.host_ip),
      ['127.0.0.1'],
    );
  });

  const cases: Record<string, Invocation & { readonly also?: readonly string[] }> = {
    'a .env': { files: { '.env': SETTINGS } },
    'a .env that is not filled in': { files: { '.env': EXAMPLE } },
    '--env-file': { files: { 'prod.env': SETTINGS }, flags: ['--env-file=prod.env'] },
    'settings in the shell': { shell: { POSTGRES_PASSWORD: 'password1', CONTEXT_NAME: 'prod' } },
    'COMPOSE_PROFILES=slack': {
      files: { '.env': `${SETTINGS}COMPOSE_PROFILES=slack\n` },
      also: ['slack'],
    },
    '--profile slack': { files: { '.env': SETTINGS }, flags: ['--profile=slack'], also: ['slack'] },
    'an override file': {
      files: { '.env': SETTINGS, 'docker-compose.override.yml': 'services: { workers-aws: { scale: 3 } }' },
    },
  };
  for (const [name, { also = [], ...invocation }] of Object.entries(cases)) {
    test(`starts the control plane on its database, and no demo, with ${name}`, async (t) => {
      const model = await modelOf(t, invocation);
      assert.deepEqual(namesOf(model), [...CONTROL_PLANE, ...also].toSorted());
      assert.equal(model.volumes['postgresql']?.name, 'zonewright_postgresql');
    });
  }

  test('gives the demo no port, volume or network of the control plane or the sandbox', async (t) => {
    const resourcesOf = ({ services, volumes, networks = {} }: Model): string[] => [
      ...Object.values(services).flatMap(({ ports = [] }) => ports.map((port) => port.published)),
      ...[...Object.values(volumes), ...Object.values(networks)].map(({ name }) => name),
    ];
    const shell = { COMPOSE_PROFILES: 'slack,monitoring,sandbox' };
    const others = resourcesOf(await modelOf(t, { files: { '.env': SETTINGS }, shell }));
    assert.deepEqual(
      resourcesOf(await modelOf(t, {})).filter((resource) => others.includes(resource)),
      [],
    );
  });

  test('restarts the database only if it has a password', async (t) => {
    const restartWith = async (env: string): Promise<string | undefined> =>
      (await modelOf(t, { files: { '.env': env } })).services['postgresql']?.restart;
    assert.deepEqual(
      [await restartWith(SETTINGS), await restartWith(EXAMPLE)],
      ['unless-stopped', undefined],
    );
  });
});
