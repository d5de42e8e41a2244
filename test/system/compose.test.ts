/**
 * Builds the Dockerfile and runs docker-compose.yml as docs/control-plane/running.md#docker-compose describes, with Podman as the engine and stand-ins
 * for the base images. The tests share one stack, and run in order.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, afterEach, before, suite, test } from 'node:test';
import { connect } from 'node:tls';
import { DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import { Client, Connection } from '@temporalio/client';
import { parseDocument } from 'yaml';
import type { WorkerVersion } from '../../connections/deployments.ts';
import { WORKER_ROLES, type WorkerRole } from '../../domain/aws/worker-roles.ts';
import type { LoggedCall } from '../../sandbox/aws/proxy/call-log.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { VARIABLE_PREFIXES } from '../../workers/compose/credentials.ts';
import { freeAddresses } from '../free-addresses.ts';
import { skipWithout } from '../optional-tools.ts';
import {
  ADMIN,
  instanceCredentials,
  REGION,
  startAwsProxy,
  type TestAwsProxy,
} from '../sandbox/aws-proxy-fixture.ts';
import { ContainerEngine, run } from './compose/engine.ts';
import { buildImage, qualified } from './compose/build-image.ts';
import { loadStandIns } from './compose/images.ts';
import { Cli } from './compose/cli.ts';
import { createStrayVpc } from './stray-vpc.ts';
import { until } from '../waiting.ts';

const ROOT = join(import.meta.dirname, '../..');
const DOMAIN = 'prod.example.com';
const PROXY_HOST = 'zones.example.com';
const NAMESPACE = 'acme';
const PROJECT = 'zonewright-test';
/** The schema versions of Temporal 1.29.1, which release 0.2.0 ran. */
const OLD_SCHEMAS = [
  ['temporal', 'temporal', '1.18'],
  ['temporal_visibility', 'visibility', '1.9'],
] as const;

interface ComposeModel {
  readonly services: Record<string, { readonly image: string; readonly build?: { readonly target: string } }>;
}

const skip = await skipWithout(
  'podman',
  'docker-compose',
  'slim-root',
  'postgresql',
  'temporal-server',
  'temporal-sql-tool',
  'temporal-ui',
);

suite('docker-compose.yml', { skip }, () => {
  let folder: string;
  let engine: ContainerEngine;
  let aws: TestAwsProxy;
  let cli: Cli;
  let image: string;
  let addresses: Record<'temporal' | 'proxy' | 'ui', string>;
  let workerVersion: string;
  const keys = new Map<WorkerRole, ReturnType<typeof instanceCredentials>>();
  const variables: Record<string, string> = {};

  const portOf = (address: string): string => address.split(':')[1] ?? '';
  const home = (...path: string[]): string => join(folder, 'config', ...path);

  /** Runs `docker compose` with the checkout's `.env.example`, filled in with `variables`. */
  function compose(...args: string[]): Promise<string> {
    const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`);
    return composeWith(readFileSync(join(ROOT, '.env.example'), 'utf8') + lines.join(''), args);
  }

  async function composeWith(envFile: string, args: readonly string[]): Promise<string> {
    writeFileSync(join(folder, '.env'), envFile);
    const files = [`--file=${ROOT}/docker-compose.yml`, `--env-file=${folder}/.env`];
    return run(await obtainToolByName('docker-compose'), [...files, `--project-name=${PROJECT}`, ...args], {
      PATH: process.env['PATH'],
      HOME: folder,
      DOCKER_HOST: engine.url,
      // The shell of a user who has just run "aws setup". No container may use this key.
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
    });
  }

  const up = (...services: string[]): Promise<string> =>
    compose('up', '--detach', '--no-build', '--pull=never', '--wait', '--wait-timeout=180', ...services);
  const containerOf = (service: string): string => `${PROJECT}-${service}-1`;
  const versions = async (): Promise<WorkerVersion[]> =>
    (await cli.json<{ versions: WorkerVersion[] }>('workers', 'versions')).versions;

  async function buildImages(): Promise<void> {
    const model = await compose('config', '--format=json');
    const { services } = JSON.parse(model) as ComposeModel;
    const { configure } = services;
    assert.ok(configure?.build);
    image = configure.image;
    const base = /^FROM (\S+)/m.exec(readFileSync(join(ROOT, 'Dockerfile'), 'utf8'))?.[1] ?? '';
    await loadStandIns(engine, [base, ...Object.values(services).map((service) => service.image)]);
    await buildImage(engine, configure.build.target, image);
  }

  /** Leaves the database with the schemas of release 0.2.0. */
  async function createOldDatabase(): Promise<void> {
    await up('postgresql');
    const commands = OLD_SCHEMAS.flatMap(([database, schema, version]) =>
      [
        'create',
        'setup-schema -v 0.0',
        `update-schema --schema-name postgresql/v12/${schema} -v ${version}`,
      ].map((command) => `temporal-sql-tool --db ${database} ${command}`),
    );
    await compose(
      'run',
      '--rm',
      '--no-deps',
      '--no-TTY',
      '--pull=never',
      'temporal-schema',
      commands.join('\n'),
    );
  }

  /** Runs `init` and `aws setup`. The context differs from a user's only in its ports and its AWS endpoint. */
  async function setUpAccount(): Promise<void> {
    const format = '--format={{(index .Subnets 0).Gateway}}';
    const gateway = (await engine.podman('network', 'inspect', format, `${PROJECT}_default`)).trim();
    const endpoint = `http://${gateway}:${await aws.front.listen(gateway, 0)}`;
    const proxy = `${PROXY_HOST}:${portOf(addresses.proxy)}`;
    const flags = ['--region', REGION, '--domain', DOMAIN, '--zone-proxy', proxy, '--namespace', NAMESPACE];
    await cli.good('init', folder, ...flags);
    const context = parseDocument(readFileSync(home('contexts/prod.yaml'), 'utf8'));
    context.setIn(['temporal', 'address'], addresses.temporal);
    context.setIn(['aws', 'endpoint'], endpoint);
    writeFileSync(home('contexts/prod.yaml'), context.toString());
    await cli.good('aws', 'setup', '--yes');
    for (const role of WORKER_ROLES) {
      const key = instanceCredentials(aws, `zonewright-worker-${role}`);
      keys.set(role, key);
      variables[`${VARIABLE_PREFIXES[role]}AWS_ACCESS_KEY_ID`] = key.accessKeyId;
      variables[`${VARIABLE_PREFIXES[role]}AWS_SECRET_ACCESS_KEY`] = key.secretAccessKey;
      variables[`${VARIABLE_PREFIXES[role]}AWS_SESSION_TOKEN`] = key.sessionToken;
    }
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'zonewright-compose-'));
    addresses = await freeAddresses(['temporal', 'proxy', 'ui']);
    const env = {
      ZONEWRIGHT_CONTEXT: 'prod',
      ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox'),
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
    };
    cli = new Cli({ ...env, ZONEWRIGHT_HOME: home() });
    Object.assign(variables, {
      CONTEXT_HOME: home(),
      POSTGRES_PASSWORD: 'password1',
      TEMPORAL_PORT: portOf(addresses.temporal),
      UI_PORT: portOf(addresses.ui),
      ZONE_PROXY_BIND: '127.0.0.1',
      ZONE_PROXY_PORT: portOf(addresses.proxy),
    });
    engine = await ContainerEngine.start(join(folder, 'engine'));
    aws = await startAwsProxy();
    await buildImages();
  });

  afterEach(async (t) => {
    if ('passed' in t && !t.passed) t.diagnostic(await compose('logs', '--tail=15'));
  });

  after(async () => {
    await Promise.all([engine?.stop(), aws?.[Symbol.asyncDispose]()]);
    rmSync(folder, { recursive: true, maxRetries: 5 });
  });

  const inImage = (script: string): Promise<string> =>
    engine.podman('run', '--rm', '--pull=never', '--network=none', qualified(image), '--eval', script);

  test('every module of the CLI loads inside the image, with all that it imports on demand', async () => {
    // Importing one of these programs would run it.
    const scripts = [
      'clients/cli/main.ts',
      ...['account', 'main', 'take-over'].map((name) => `clients/control-plane/instance/${name}.ts`),
    ];
    const files = globSync('clients/**/*.ts', { cwd: ROOT }).filter((file) => !scripts.includes(file));
    const onDemand = files.flatMap((file) =>
      [...readFileSync(join(ROOT, file), 'utf8').matchAll(/\bimport\(\s*'([^']+)'/g)].map(([, name = '']) =>
        name.startsWith('.') ? join('/app', dirname(file), name) : name,
      ),
    );
    const modules = [...new Set([...files.map((file) => `/app/${file}`), ...onDemand])];
    assert.ok(modules.includes('/app/planning/secrets/store.ts'));
    const loaded = await inImage(
      `Promise.all(${JSON.stringify(modules)}.map((name) => import(name))).then((all) => console.log(all.length))`,
    );
    assert.equal(Number(loaded), modules.length);
  });

  test("the image's user is not root, and can write to the cache", async () => {
    const script = `fs.mkdirSync(process.env.ZONEWRIGHT_CACHE + '/agents'); console.log(process.getuid())`;
    assert.equal((await inImage(script)).trim(), '1000');
  });

  test('with a .env that is not filled in, "up" fails, and the database says why and stays down', async () => {
    const example = readFileSync(join(ROOT, '.env.example'), 'utf8');
    // The example's own CONTEXT_HOME does not exist, which Docker refuses before it starts anything.
    const unfilled = `${example}CONTEXT_HOME=${folder}\n`;
    await assert.rejects(composeWith(unfilled, ['up', '--detach', '--no-build', '--pull=never']));
    const format = '--format={{.State.Status}} {{.RestartCount}}';
    const state = (): Promise<string> => engine.podman('inspect', format, containerOf('postgresql'));
    await until('the database to stay down', 30, async () => (await state()) === 'exited 0\n');
    assert.match(await composeWith(unfilled, ['logs', 'postgresql']), /password is not specified/);
  });

  async function visibilitySchemaVersion(): Promise<string> {
    const query = [
      '-At',
      '--command=SELECT curr_version FROM schema_version',
      'temporal_visibility',
      'temporal',
    ];
    return (await engine.podman('exec', containerOf('postgresql'), 'psql', ...query)).trim();
  }

  test('the stack upgrades the database of release 0.2.0 and starts', async () => {
    await createOldDatabase();
    await setUpAccount();
    assert.equal(await visibilitySchemaVersion(), '1.9');
    await up('workers-workflows', 'workers-aws', 'workers-pki', 'workers-keeper', 'zone-proxy');
    assert.match(await visibilitySchemaVersion(), /^1\.1\d$/);
    const current = async () => (await versions()).find(({ state }) => state === 'current')?.version;
    workerVersion = await until('a current worker version', 60, current);
  });

  test('the zone proxy serves a certificate of the CA that "init" created', async () => {
    const ca = readFileSync(home('data/prod/zone-proxy-ca.crt'));
    const port = Number(portOf(addresses.proxy));
    const socket = connect({ host: '127.0.0.1', port, servername: PROXY_HOST, ca, ALPNProtocols: ['h2'] });
    await once(socket, 'secureConnect');
    socket.destroy();
    assert.ok(socket.authorized);
  });

  const waitUntilDone = (id: string): Promise<unknown> =>
    cli.good('op', 'show', id, '--follow', '--wait', '4m');

  /** The worker version that ran an operation. Also asserts that it completed. */
  async function versionThatCompleted(id: string): Promise<string | null | undefined> {
    const connection = await Connection.connect({ address: addresses.temporal });
    try {
      const { status, raw } = await new Client({ connection, namespace: NAMESPACE }).workflow
        .getHandle(id)
        .describe();
      assert.equal(status.name, 'COMPLETED');
      return raw.workflowExecutionInfo?.versioningInfo?.deploymentVersion?.buildId;
    } finally {
      await connection.close();
    }
  }

  async function vpcExists(id: string): Promise<boolean> {
    const { Vpcs = [] } = await aws.ec2.send(new DescribeVpcsCommand({}));
    return Vpcs.some(({ VpcId }) => VpcId === id);
  }

  test('an operation waits for its approval, and then runs on the current version', async () => {
    const vpc = await createStrayVpc(aws, { zone: 'zone05', environment: DOMAIN });
    await cli.good('zone', 'wipe', 'zone05', '--ask', '--detach');
    await until('the operation to ask for approval', 60, async () => {
      const { explanation } = await cli.json<{ explanation: { question?: object } }>(
        'op',
        'explain',
        'wipe-zone05',
      );
      return explanation.question ?? undefined;
    });
    assert.ok(await vpcExists(vpc.id));
    await cli.good('op', 'approve', 'wipe-zone05');
    await waitUntilDone('wipe-zone05');
    assert.equal(await versionThatCompleted('wipe-zone05'), workerVersion);
    assert.ok(!(await vpcExists(vpc.id)));
  });

  test("each container has only its own AWS key, and only the zone proxy has its CA's key", async () => {
    const secrets = new Map<string, string>([
      ...[...keys].map(([role, key]) => [role, key.secretAccessKey] as const),
      ['administrator', ADMIN.secretAccessKey],
      ['CA key', readFileSync(home('data/prod/zone-proxy-ca.key'), 'utf8').split('\n')[2] ?? ''],
      ['database', 'password1'],
    ]);
    const expected = {
      'workers-workflows': [],
      'workers-aws': ['aws'],
      'workers-pki': ['pki'],
      'workers-keeper': ['keeper'],
      'zone-proxy': ['zone-proxy', 'CA key'],
    };
    const found: Record<string, string[]> = {};
    for (const service of Object.keys(expected)) {
      const container = containerOf(service);
      const mounts = await engine.podman(
        'inspect',
        '--format={{range .Mounts}}{{.Destination}} {{end}}',
        container,
      );
      const script = 'env; find "$@" -type f -exec cat {} +';
      const paths = mounts.trim().split(' ');
      const visible = await engine.podman(
        'exec',
        '--user=root',
        container,
        'sh',
        '-c',
        script,
        'sh',
        ...paths,
      );
      found[service] = [...secrets].filter(([, secret]) => visible.includes(secret)).map(([name]) => name);
    }
    assert.deepEqual(found, expected);
  });

  test('each worker called AWS in its own role, and was never denied', async () => {
    const calls = (await aws.get('calls')) as LoggedCall[];
    const roles = calls.flatMap(
      ({ identity = '' }) => /zonewright-worker-([\w-]+)/.exec(identity)?.[1] ?? [],
    );
    assert.deepEqual([...new Set(roles)].toSorted(), WORKER_ROLES.toSorted());
    assert.deepEqual(
      calls.filter(({ status }) => status === 403),
      [],
    );
  });

  test('after the containers are recreated, the operations are still there', async () => {
    await up(
      '--force-recreate',
      'postgresql',
      'temporal-schema',
      'temporal',
      'configure',
      'temporal-namespace',
      'workers-workflows',
    );
    assert.equal(await versionThatCompleted('wipe-zone05'), workerVersion);
  });

  const running = async (): Promise<string[]> =>
    (await engine.podman('ps', '--format={{.Names}}')).split('\n').filter(Boolean).toSorted();
  const SERVERS = [
    'postgresql',
    'temporal',
    'ui',
    'workers-aws',
    'workers-keeper',
    'workers-pki',
    'workers-workflows',
    'zone-proxy',
  ].map(containerOf);

  test('a plain "up" starts the control plane and no demo, and the UI opens the context\'s namespace', async () => {
    await up();
    assert.deepEqual(await running(), SERVERS);
    const askUi = async (path: string): Promise<string> =>
      (await fetch(`http://${addresses.ui}/api/v1/${path}`)).text();
    assert.match(await askUi('settings'), /"DefaultNamespace":"acme"/);
    assert.match(await askUi('namespaces/acme/workflows'), /wipe-zone05/);
  });

  test('without the settings, "up" and "down --volumes" leave a control plane and its database alone', async () => {
    await composeWith('', ['up', '--no-start', '--pull=never', '--remove-orphans']);
    assert.match(await engine.podman('ps', '--all', '--format={{.Names}}'), /-demo-1/);
    await composeWith('', ['down', '--volumes']);
    assert.deepEqual(await running(), SERVERS);
  });

  test('"up --scale" replicates a worker, and "down" removes every container', async () => {
    await up('--scale=workers-pki=2', 'workers-pki');
    assert.ok((await running()).includes(`${PROJECT}-workers-pki-2`));
    await compose('down');
    assert.equal(await engine.podman('ps', '--all', '--quiet'), '');
    // No container protects the volume now.
    await composeWith('', ['down', '--volumes']);
    await engine.podman('volume', 'exists', `${PROJECT}_postgresql`);
  });

  test('"configure" refuses an empty .env', async () => {
    const configure = ['up', '--no-build', '--pull=never', '--exit-code-from=configure', 'configure'];
    await assert.rejects(composeWith('', configure));
    assert.match(await compose('logs', 'configure'), /error: Cannot use \.env: CONTEXT_NAME is not set/);
  });
});
