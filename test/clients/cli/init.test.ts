/** Tests the files that `zonewright init` writes, the input that it refuses, and that its project can be planned. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { quoteShellWord } from '../../../clients/cli/shell/invocation.ts';
import { selectOnlyContext } from '../../../clients/project/only-context.ts';
import { debianImagePattern, findSourceImage } from '../../../planning/images/source-image.ts';
import { planOperation } from '../../../planning/plan-operation.ts';
import { readServices } from '../../../planning/services/read-services.ts';
import { assertSpecMatchesContext } from '../../../planning/zones/prepare.ts';
import { readZoneSpec } from '../../../planning/zones/read-spec.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { startCloud } from '../../activities/emulator.ts';
import { createTestUser } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { deadlineMs } from '../../waiting.ts';

const ROOT = join(import.meta.dirname, '../../..');
const AWS = ['--region', 'eu-central-1', '--domain', 'prod.example.com'];

function newUser(t: TestContext) {
  const { folder, env } = createTestUser(t);
  const project = join(folder, 'my project');
  return {
    folder,
    env,
    project,
    zoneFile: join(project, 'zone.yaml'),
    servicesFile: join(project, 'services.yml'),
    contextFile: join(folder, 'config/contexts/prod.yaml'),
    init: (...args: string[]) => runWithEnv(env, 'init', project, ...args),
    files: () => globSync('**', { cwd: folder }).filter((file) => statSync(join(folder, file)).isFile()),
  };
}

test('init writes a valid and consistent context, zone file and services file', async (t) => {
  const { init, zoneFile, servicesFile, contextFile } = newUser(t);
  const { code, stdout, stderr } = await init(...AWS);
  assert.equal(code, 0, stderr);
  const context = loadContext('prod');
  assert.deepEqual(context.environment, { name: 'prod', domain: 'prod.example.com' });
  assert.deepEqual(context.temporal, { address: 'localhost:7233', namespace: 'default', embedded: true });
  const { caFile = '', caKeyFile = '' } = context.zoneProxy ?? {};
  assert.ok(new X509Certificate(readFileSync(caFile)).ca);
  assert.deepEqual(
    [caKeyFile, dirname(caKeyFile)].map((path) => statSync(path).mode & 0o777),
    [0o600, 0o700],
  );
  assert.equal(context.store.bucket, 'zonewright-prod-example-com');
  const { spec } = await readZoneSpec(zoneFile);
  assertSpecMatchesContext(spec, context, zoneFile);
  assert.equal(spec.kubernetes.version, '1.36.3');
  assert.deepEqual(spec.image, { recipe: 'builtin:zone' });
  assert.deepEqual(spec.border.sshFrom, []);
  assert.deepEqual(Object.keys(await readServices(servicesFile)), ['hello']);
  assert.ok(stdout.includes(`Wrote ${contextFile}\n`), stdout);
  assert.ok(stdout.includes(`zonewright zone create '${zoneFile}'`), stdout);
  assert.match(
    stdout,
    /Next steps.*\n.*control-plane up.*\n.*zone create.*\n.*service apply .* --zone zone01/,
  );
  assert.ok(!existsSync(join(dirname(contextFile), '../current-context')), 'it selects no context');
});

test('init --no-domain writes a project without public names, whose bucket name is unique', async (t) => {
  const args = ['--region', 'eu-central-1', '--no-domain'];
  const { init, env, folder, zoneFile, servicesFile } = newUser(t);
  const { code, stdout, stderr } = await init(...args);
  assert.equal(code, 0, stderr);
  const context = loadContext('main');
  assert.deepEqual(context.environment, { name: 'main', domain: 'main.internal', publicDomain: false });
  const { spec } = await readZoneSpec(zoneFile);
  assert.deepEqual([spec.dns.public, spec.https], [false, undefined]);
  assert.deepEqual((await readServices(servicesFile)).hello.router, { default: true });
  // Two hosted zones, at $0.50 each, less than with a domain.
  assert.match(stdout, /about \$211 [^]*control-plane up[^]*curl http:\/\/ADDRESS\/ /);
  assert.match(
    (await runWithEnv(env, 'init', join(folder, 'second'), ...args)).stdout,
    /Kept the existing context/,
  );
  assert.match(
    (await runWithEnv(env, 'init', join(folder, 'third'), ...AWS, '--name', 'main')).stderr,
    /existing context: --no-domain/,
  );
  await newUser(t).init(...args);
  assert.notEqual(loadContext('main').store.bucket, context.store.bucket);
});

test('a first context can be selected for the user', async (t) => {
  await newUser(t).init(...AWS);
  assert.equal(selectOnlyContext(), 'prod');
  assert.equal(loadContext().name, 'prod');
});

test('with two contexts, the user has to select one', async (t) => {
  const { init, env, folder } = newUser(t);
  await init(...AWS);
  const { stdout } = await runWithEnv(env, 'init', join(folder, 'second'), ...AWS, '--name', 'other');
  assert.match(stdout, /context use other.*\n.*control-plane up/);
  assert.equal(selectOnlyContext(), undefined);
});

test('init enables HTTPS, and says whose terms that accepts', async (t) => {
  const { init, zoneFile } = newUser(t);
  const { stdout } = await init(...AWS);
  const { https } = (await readZoneSpec(zoneFile)).spec;
  assert.equal(https.contact, 'hostmaster@prod.example.com');
  assert.equal(https.directory, 'https://acme-v02.api.letsencrypt.org/directory');
  for (const text of [stdout, readFileSync(zoneFile, 'utf8')])
    assert.match(text, /Subscriber Agreement.*https:\/\/letsencrypt\.org\/repository\//);
  assert.ok(stdout.includes('curl https://hello.zone01.prod.example.com/ '), stdout);
});

for (const args of [[...AWS, '--no-https'], ['--sandbox'], ['--sandbox', '--small']]) {
  test(`init does not use Let's Encrypt with ${args.join(' ')}`, async (t) => {
    const { init, zoneFile } = newUser(t);
    assert.doesNotMatch((await init(...args)).stdout, /Encrypt|curl https/);
    assert.equal((await readZoneSpec(zoneFile)).spec.https, undefined);
  });
}

for (const [args, estimate] of [
  // The zone: 730 × 3 × (0.024 + 0.005) + 72 × 0.0952 + 0.5
  [['eu-central-1', '--small'], /eu-central-1: about \$96 a month: the zone \$71, the control plane \$25\./],
  // The zone: 730 × (0.024 + 3 × 0.048 + 0.052 + 2 × 0.005) + 196 × 0.0952 + 0.5
  [['eu-central-1'], /about \$212 a month: the zone \$187,[^]*"init --small": about \$96 /],
  [['us-east-1', '--small'], /us-east-1: about \$85 a month/],
  [['mx-central-1'], /\(no price for gp3 16 GiB, /],
  [['cn-north-1'], /unknown: .* has no prices for cn-north-1/],
] as const) {
  test(`init estimates the monthly cost: ${args.join(' ')}`, async (t) => {
    const { stdout } = await newUser(t).init('--domain', 'prod.example.com', '--region', ...args);
    assert.match(stdout, estimate);
  });
}

for (const flag of ['--zone-proxy', '--temporal']) {
  test(`with ${flag}, the user runs serve, also for a second project`, async (t) => {
    const { init, env, folder } = newUser(t);
    const first = await init(...AWS, flag, 'own.example.com:7234');
    const second = await runWithEnv(env, 'init', join(folder, 'second'), ...AWS);
    for (const { stdout } of [first, second]) {
      assert.match(
        stdout,
        /context use prod[^]*aws setup[^]*serve[^]*doctor[^]*service apply .* --zone zone01/,
      );
      assert.match(stdout, /about \$187 a month for the zone, plus your machine/);
      assert.doesNotMatch(stdout, /control-plane up/);
    }
  });
}

test('every flag reaches its file, and --json lists the files', async (t) => {
  const { init, folder, zoneFile, servicesFile } = newUser(t);
  const { stdout } = await init(
    ...AWS,
    '--name',
    'null',
    '--bucket',
    'my-zones',
    '--profile',
    'team: a #1',
    '--namespace',
    '1.10',
    '--temporal',
    'temporal.example.com:7233',
    '--zone-proxy',
    'zones.example.com:443',
    '--availability-zones',
    'eu-central-1c,eu-central-1a,eu-central-1b',
    '--ssh-from',
    '192.0.2.0/24',
    '--ssh-from',
    '198.51.100.7/32',
    '--contact',
    'ops@example.org',
    '--json',
  );
  const contextFile = join(folder, 'config/contexts/null.yaml');
  assert.deepEqual(JSON.parse(stdout), {
    format: 'project/1',
    context: 'null',
    contextFile,
    zoneFile,
    servicesFile,
    written: [contextFile, zoneFile, servicesFile],
    zone: 'zone01',
    domain: 'zone01.prod.example.com',
  });
  const { temporal, aws, store, zoneProxy } = loadContext('null');
  assert.deepEqual(temporal, { address: 'temporal.example.com:7233', namespace: '1.10', tls: {} });
  assert.deepEqual(
    [zoneProxy?.certFile, zoneProxy?.caKeyFile],
    ['/etc/zonewright/zone-proxy.crt', undefined],
  );
  assert.deepEqual([aws.profile, store.bucket], ['team: a #1', 'my-zones']);
  assert.deepEqual([zoneProxy?.address, zoneProxy?.listen], ['zones.example.com:443', '0.0.0.0:443']);
  const { spec } = await readZoneSpec(zoneFile);
  assert.deepEqual(spec.availabilityZones, ['eu-central-1c', 'eu-central-1a', 'eu-central-1b']);
  assert.deepEqual(spec.border.sshFrom, ['192.0.2.0/24', '198.51.100.7/32']);
  assert.equal(spec.https.contact, 'ops@example.org');
});

test('the defaults are valid for a region without availability zone b and a domain that starts with a digit', async (t) => {
  const { init, zoneFile } = newUser(t);
  assert.equal((await init('--region', 'ap-northeast-1', '--domain', '1st.example.com')).code, 0);
  const { spec } = await readZoneSpec(zoneFile);
  assert.equal(spec.environment.name, 'main');
  assert.deepEqual(spec.availabilityZones, ['ap-northeast-1a', 'ap-northeast-1c', 'ap-northeast-1d']);
});

test('--sandbox writes no context, and a zone like the demo’s under another name', async (t) => {
  const { init, zoneFile, files } = newUser(t);
  const { code, stdout } = await init('--sandbox');
  assert.equal(code, 0);
  assert.deepEqual(files().toSorted(), ['my project/services.yml', 'my project/zone.yaml']);
  const { spec } = await readZoneSpec(zoneFile);
  const { spec: demo } = await readZoneSpec(join(ROOT, 'examples/zone.yaml'));
  for (const field of ['environment', 'region', 'availabilityZones', 'kubernetes', 'border'] as const)
    assert.deepEqual(spec[field], demo[field], field);
  assert.notEqual(spec.zone, demo.zone);
  assert.ok(spec.backups && demo.backups, 'both schedule backups');
  assert.match(stdout, /sandbox up[^]*ZONEWRIGHT_CONTEXT=sandbox[^]*zone create/);
});

for (const [args, message] of [
  [[], /specify --region and --domain, because zonewright cannot prompt without a terminal/],
  [['--region', 'eu-central-1'], /: specify --domain, because/],
  [
    ['--region', 'EU', '--domain', 'Example.COM.'],
    /--region: "EU" — expected an AWS region.*\n.*--domain: .* lower case/,
  ],
  [[...AWS, '--name', '../escape'], /--name: "\.\.\/escape" — expected lower-case letters/],
  [[...AWS, '--name', 'sandbox'], /--name: "sandbox" — expected another name/],
  [[...AWS, '--bucket', 's3://My_Zones/'], /--bucket: .* — expected an S3 bucket name/],
  [[...AWS, '--temporal', 'localhost:99999'], /--temporal: .* — expected a port from 1 to 65535/],
  [[...AWS, '--zone-proxy', 'zones.example.com'], /--zone-proxy: .* — expected host:port/],
  [[...AWS, '--ssh-from', '192.0.2.1/24'], /--ssh-from\[0\]: .* — expected "192\.0\.2\.0\/24"/],
  [
    [...AWS, '--availability-zones', 'eu-central-1a'],
    /--availability-zones: .* — expected 3 availability zones/,
  ],
  [
    [...AWS, '--availability-zones', 'eu-central-1a,eu-central-1b,us-east-1c'],
    /"us-east-1c" — expected an availability zone of eu-central-1/,
  ],
  [
    ['--region', 'eu-central-1', '--no-domain', '--contact', 'ops@example.org'],
    /--contact: .* needs a public domain/,
  ],
  [[...AWS, '--contact', 'ops'], /--contact: "ops" — expected an e-mail address/],
  [
    [...AWS, '--contact', 'ops@example.org', '--no-https'],
    /'--no-https' cannot be used with option '--contact/,
  ],
  [['--sandbox', '--region', 'eu-central-1'], /'--sandbox' cannot be used with option '--region/],
] as const) {
  test(`init refuses these arguments and writes nothing: ${args.join(' ')}`, async (t) => {
    const { init, files } = newUser(t);
    const { code, stderr } = await init(...args);
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
    assert.deepEqual(files(), []);
  });
}

test('init writes no file if one of them already exists', async (t) => {
  const { init, project, servicesFile, files } = newUser(t);
  mkdirSync(project);
  writeFileSync(servicesFile, 'mine');
  for (const args of [AWS, ['--sandbox']]) {
    const { code, stderr } = await init(...args);
    assert.equal(code, 3);
    assert.match(stderr, /services\.yml" already exists/);
  }
  assert.equal(readFileSync(servicesFile, 'utf8'), 'mine');
  assert.deepEqual(files(), ['my project/services.yml']);
});

test('init does not write through a dangling symbolic link', async (t) => {
  const { init, folder, project, zoneFile } = newUser(t);
  mkdirSync(project);
  symlinkSync(join(folder, 'elsewhere'), zoneFile);
  assert.equal((await init(...AWS)).code, 3);
  assert.ok(!existsSync(join(folder, 'elsewhere')));
});

test('a second project reuses an existing context only if its settings match', async (t) => {
  const { init, env, folder, contextFile } = newUser(t);
  await init(...AWS, '--bucket', 'my-zones');
  const before = readFileSync(contextFile, 'utf8');
  const second = join(folder, 'second');
  const other = await runWithEnv(
    env,
    'init',
    second,
    '--region',
    'us-east-1',
    '--domain',
    'prod.example.com',
  );
  assert.equal(other.code, 3);
  assert.match(other.stderr, /already exists with other settings\n.*--region eu-central-1/);
  assert.ok(!existsSync(second));
  const same = await runWithEnv(env, 'init', second, ...AWS);
  assert.match(same.stdout, /^Kept the existing context /);
  assert.ok(existsSync(join(second, 'zone.yaml')));
  assert.equal(readFileSync(contextFile, 'utf8'), before);
});

test('a context that is created again keeps the CA that its zones trust', async (t) => {
  const { init, env, folder, contextFile } = newUser(t);
  await init(...AWS);
  const caFile = loadContext('prod').zoneProxy?.caFile ?? '';
  const before = readFileSync(caFile, 'utf8');
  rmSync(contextFile);
  assert.equal((await runWithEnv(env, 'init', join(folder, 'second'), ...AWS)).code, 0);
  assert.equal(readFileSync(caFile, 'utf8'), before);
});

test('if a file cannot be written, init removes the files that it already wrote', async (t) => {
  const { init, project, files } = newUser(t);
  writeFileSync(project, 'a file, not a directory');
  const { code, stderr } = await init(...AWS);
  assert.equal(code, 1);
  assert.match(stderr, /Cannot write ".*zone\.yaml"/);
  assert.deepEqual(files(), ['my project']);
});

/** util-linux's `script` gives a command a terminal. */
const noTerminal = spawnSync('script', ['--version']).status !== 0 && 'needs "script" from util-linux';

/** Runs `init` on a terminal and types one answer after each question. */
async function onTerminal(
  { project, env }: ReturnType<typeof newUser>,
  answers: readonly string[],
  args: readonly string[] = [],
) {
  const command = [process.execPath, join(ROOT, 'clients/cli/main.ts'), 'init', project, ...args].map(
    quoteShellWord,
  );
  const child = spawn('script', ['--quiet', '--return', '--command', command.join(' '), '/dev/null'], {
    env: { ...process.env, ...env },
  });
  let screen = '';
  let answered = 0;
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    screen += text;
    if (screen.split('): ').length - 1 > answered) child.stdin.write(answers[answered++] ?? '');
  });
  const [code] = (await once(child, 'close')) as [number];
  return { code, screen };
}

test(
  'on a terminal, init prompts for values and repeats the prompt after an invalid answer',
  { skip: noTerminal, timeout: deadlineMs(60) },
  async (t) => {
    const user = newUser(t);
    const { code, screen } = await onTerminal(user, [
      'Frankfurt\n',
      'eu-central-1\n',
      'prod.example.com\n',
      'tiny\n',
      '\n',
    ]);
    assert.equal(code, 0, screen);
    assert.match(screen, /expected an AWS region/);
    const { spec } = await readZoneSpec(user.zoneFile);
    assert.deepEqual([spec.region, spec.environment.domain], ['eu-central-1', 'prod.example.com']);
    assert.match(screen, /about \$96 [^]*about \$212 [^]*small zone\?[^]*expected "y" or "n"/);
    assert.equal(spec.network.nat, 'none');
  },
);

test(
  'on a terminal, init writes the standard zone after "n", or without a question if the flags are complete',
  { skip: noTerminal, timeout: deadlineMs(60) },
  async (t) => {
    for (const [answers, args] of [
      [['eu-central-1\n', 'prod.example.com\n', 'n\n'], []],
      [['eu-central-1\n', 'none\n', 'n\n'], []],
      [[], AWS],
    ]) {
      const user = newUser(t);
      const { code, screen } = await onTerminal(user, answers, args);
      assert.equal(code, 0, screen);
      assert.equal((await readZoneSpec(user.zoneFile)).spec.network.nat, 'single');
    }
  },
);

test(
  'Ctrl-C and Ctrl-D at a question write nothing',
  { skip: noTerminal, timeout: deadlineMs(60) },
  async (t) => {
    for (const key of ['\u0003', '\u0004']) {
      const user = newUser(t);
      const { code, screen } = await onTerminal(user, ['eu-central-1\n', key]);
      assert.equal(code, 3, screen);
      assert.deepEqual(user.files(), []);
    }
  },
);

/** Starts a name server that refuses every query, so that planning never queries a real one. */
async function refusingNameServer(t: TestContext): Promise<string> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  t.after(() => socket.close());
  socket.on('message', (query, { port, address }) => {
    query.writeUInt16BE(0x8185, 2);
    socket.send(query, port, address);
  });
  await once(socket, 'listening');
  return `127.0.0.1:${socket.address().port}`;
}

/** Starts a server that resets every connection. Planning continues if it gets no certificate from the zone proxy. */
async function hangingUpServer(t: TestContext): Promise<string> {
  const server = createServer((socket) => socket.resetAndDestroy()).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test(
  'the project plans on AWS, from the newest official Debian release',
  { timeout: deadlineMs(600) },
  async (t) => {
    const cloud = await startCloud();
    t.after(() => cloud.stop());
    const publish = (name: string): string =>
      cloud.front.front.registerSourceImage(name, join(cloud.front.home, 'source')).id;
    const release = publish('debian-12-amd64-20260821-2577');
    publish('debian-12-amd64-daily-20260901-2588');
    publish('debian-12-backports-amd64-20260901-2588');
    const found = await findSourceImage(cloud.clients, debianImagePattern('x86_64'), 'x86_64');
    assert.equal('id' in found ? found.id : found.expected, release);

    const { init, folder, zoneFile } = newUser(t);
    assert.equal((await init('--region', cloud.aws.region, '--domain', 'prod.example.com')).code, 0);
    const written = loadContext('prod');
    await cloud.bucket(written.store.bucket);
    // Only the addresses change: they point at this test's own servers.
    const context = {
      ...written,
      aws: cloud.aws,
      zoneProxy: { ...(written.zoneProxy ?? assert.fail('no zoneProxy')), listen: await hangingUpServer(t) },
      dns: { resolvers: [await refusingNameServer(t)] },
    };
    // A plan only hashes the programs of the image, so the test does not download or build them.
    const program = join(folder, 'program');
    writeFileSync(program, '#!/bin/sh\n');
    const sources = {
      context,
      temporal: () => assert.fail('not needed'),
      tool: async () => program,
      progress: () => {},
    };
    const { plan, needs } = await planOperation(sources, 'CreateZone', { file: zoneFile });
    assert.match(plan, /^Zone zone01\.prod\.example\.com in us-east-1/);
    assert.match(plan, /Kubernetes 1\.36\.3/);
    assert.match(
      needs?.bake.plan ?? '',
      new RegExp(`^source +${release}: debian-12-amd64-20260821-2577,`, 'm'),
    );
  },
);

test('init writes a zone in an existing VPC, and names the options that are missing', async (t) => {
  const { init, zoneFile } = newUser(t);
  const some = [...AWS, '--small', '--vpc', 'vpc-11111111', '--outbound', 'nat-33333333'];
  assert.match((await init(...some)).stderr, /--cidr.*\n.*--internet-gateway/);
  const { stdout } = await init(...some, '--cidr', '10.20.8.0/23', '--internet-gateway', 'igw-22222222');
  assert.match(stdout, /aws setup --allow in:vpc-11111111.*\n.*zone create/);
  const { cidr, vpc } = (await readZoneSpec(zoneFile)).spec.network;
  assert.equal(cidr, '10.20.8.0/23');
  assert.deepEqual(vpc, { id: 'vpc-11111111', internetGateway: 'igw-22222222', outbound: 'nat-33333333' });
});
