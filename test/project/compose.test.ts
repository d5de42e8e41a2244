import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, matchesGlob, resolve } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import { z } from 'zod';
import project from '../../package.json' with { type: 'json' };
import { buildProgram } from '../../clients/cli/program.ts';
import { slackSettings } from '../../clients/slack/settings.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { releaseSandboxIndex } from '../../sandbox/addresses.ts';
import { prepareSandbox } from '../../sandbox/prepare.ts';
import { readSandboxState } from '../../sandbox/state.ts';
import { obtainToolByName, TOOLS } from '../../toolchain/index.ts';
import { SERVICES, VARIABLE_PREFIXES } from '../../workers/compose/credentials.ts';
import { WORKER_TASK_QUEUE_KINDS } from '../../workers/host.ts';
import { skipWithout } from '../optional-tools.ts';
import { AS_ROOT } from '../as-root.ts';

const root = join(import.meta.dirname, '../..');
const read = (file: string): string => readFileSync(join(root, file), 'utf8');

/** The compose-spec validator does not check the format of durations. */
const duration = z.string().regex(/^\d+(ms|s|m|h)$/);
const service = z.looseObject({
  image: z.string(),
  build: z.object({ context: z.string(), target: z.string() }).optional(),
  restart: z.string().optional(),
  command: z.array(z.string()).optional(),
  environment: z.record(z.string(), z.coerce.string()).default({}),
  depends_on: z.record(z.string(), z.object({ condition: z.string() })).default({}),
  healthcheck: z
    .strictObject({
      test: z.array(z.string()).min(2),
      interval: duration,
      timeout: duration,
      retries: z.int().positive(),
      start_period: duration.optional(),
    })
    .optional(),
  stop_grace_period: duration.optional(),
  volumes: z
    .array(
      z.union([
        z.string(),
        z
          .looseObject({ source: z.string(), target: z.string() })
          .transform((one) => `${one.source}:${one.target}`),
      ]),
    )
    .default([]),
  configs: z.array(z.object({ source: z.string(), target: z.string() })).default([]),
  ports: z.array(z.string()).default([]),
  network_mode: z.string().optional(),
  privileged: z.boolean().default(false),
});
const file = z.looseObject({
  services: z.record(z.string(), service),
  volumes: z.record(z.string(), z.unknown()),
  configs: z.record(z.string(), z.union([z.object({ content: z.string() }), z.object({ file: z.string() })])),
});

const text = read('docker-compose.yml');
const compose = file.parse(parse(text, { merge: true }));
const services = Object.entries(compose.services);
/** The services that run an image of zonewright. */
const ownServices = services.filter(([, { image }]) => image.startsWith('zonewright-'));
const passedToConfigure = Object.keys(compose.services['configure']?.environment ?? {});

/** `NAME=value` lines of `.env.example`. */
const documented = new Map(
  read('.env.example')
    .split('\n')
    .filter((line) => /^\w+=/.test(line))
    .map((line): [string, string] => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
);

test('every dependency exists and can meet its depends_on condition', () => {
  for (const [name, { depends_on: waits }] of services) {
    for (const [needed, { condition }] of Object.entries(waits)) {
      const other = compose.services[needed];
      assert.ok(other, `${name} depends on "${needed}"`);
      if (condition === 'service_healthy') assert.ok(other.healthcheck, `${needed} has no health check`);
      else assert.equal(condition, 'service_completed_successfully', name);
    }
  }
});

test('every variable without a default is documented', () => {
  const code = text.replaceAll(/^\s*#.*$/gm, '').replaceAll('$$', '');
  const used = [...code.matchAll(/\$\{(\w+)(:?[-?+])?/g)];
  assert.ok(used.length > 10);
  for (const [, name = '', operator] of used) {
    if (operator === undefined) assert.ok(documented.has(name), `${name} is not in .env.example`);
  }
  for (const name of documented.keys())
    assert.ok(
      used.some(([, other]) => other === name) || passedToConfigure.includes(name),
      `${name} is not used`,
    );
});

/** The default of `${NAME:-default}`. */
const defaultOf = (value: string): string => /^\$\{\w+:-(.*)\}$/.exec(value)?.[1] ?? value;

test('every volume, config, file and port that a service refers to exists', () => {
  for (const [name, { volumes, configs, network_mode: network, build, command = [] }] of services) {
    for (const volume of volumes) {
      const source = defaultOf(volume.split(':/')[0] ?? '');
      assert.ok(
        /^[./]/.test(source) ? existsSync(resolve(root, source)) : source in compose.volumes,
        `${name}: ${volume}`,
      );
    }
    for (const { source } of configs) {
      const config = compose.configs[source];
      assert.ok(config, `${name}: ${source}`);
      if ('file' in config)
        assert.ok(existsSync(join(root, defaultOf(config.file))), `${name}: ${config.file}`);
    }
    if (network?.startsWith('service:'))
      assert.ok(network.slice(8) in compose.services, `${name}: ${network}`);
    if (build !== undefined) {
      const dockerfile = readFileSync(join(root, build.context, 'Dockerfile'), 'utf8');
      assert.match(dockerfile, new RegExp(`^FROM \\S+ AS ${build.target}$`, 'm'), name);
    }
    for (const word of command)
      if (word.endsWith('.ts')) assert.ok(existsSync(join(root, word)), `${name}: ${word}`);
  }
});

test("third-party images are pinned, and the Node image has the toolchain's version", () => {
  for (const [name, { image }] of services) {
    if (!image.startsWith('zonewright-')) assert.match(image, /:\d+\.\d+/, name);
  }
  assert.match(read('Dockerfile'), new RegExp(`^FROM node:${TOOLS.node.version}-`, 'm'));
  assert.ok(read('Dockerfile').includes(`FROM ${compose.services['demo']?.image} AS`), 'demo');
  assert.equal(compose.services['ui']?.image, `temporalio/ui:${TOOLS['temporal-ui'].version}`);
});

test('.dockerignore is an allowlist, so stray files such as secrets stay out of the image', () => {
  const [all, ...rules] = read('.dockerignore')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));
  assert.equal(all, '*');
  const taken = rules.filter((rule) => rule.startsWith('!')).map((rule) => rule.slice(1));
  const exclude = ['node_modules', 'dist', 'test', 'bench', 'docs'];
  const sources = globSync('*/**/*.ts', { cwd: root, exclude });
  const code = new Set(sources.map((path) => path.split('/')[0] ?? ''));
  assert.deepEqual(taken.toSorted(), ['package.json', 'package-lock.json', '.npmrc', ...code].toSorted());
});

test('.dockerignore drops no file from the folders that it allows', () => {
  const [, ...rules] = read('.dockerignore').match(/^[^#\n].*/gm) ?? [];
  const allowed = rules.filter((rule) => rule.startsWith('!')).map((rule) => `${rule.slice(1)}/**`);
  const denied = rules.filter((rule) => !rule.startsWith('!'));
  const dropped = globSync(allowed, { cwd: root }).filter((path) =>
    denied.some((rule) => matchesGlob(path, rule)),
  );
  assert.deepEqual(dropped, []);
});

test("one service builds the workers' image, and its tag is the release", () => {
  const image = `zonewright-workers:${project.version}`;
  const others = ownServices.filter(([, one]) => one.image !== image);
  assert.deepEqual(
    others.map(([name]) => name),
    ['sandbox'],
    `expected the image ${image}`,
  );
  const builders = ownServices.filter(([, one]) => one.image === image && one.build !== undefined);
  assert.deepEqual(
    builders.map(([name]) => name),
    ['configure'],
  );
});

test('"configure" gets the AWS key and the volume of each service, and no other service gets a key', () => {
  for (const name of SERVICES) {
    assert.ok(compose.services['configure']?.volumes.includes(`config-${name}:/volumes/${name}`), name);
    for (const part of ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'SESSION_TOKEN'])
      assert.ok(passedToConfigure.includes(`${VARIABLE_PREFIXES[name]}AWS_${part}`), `${name}: ${part}`);
  }
  for (const [name, { environment, volumes }] of ownServices) {
    if (name === 'configure' || name === 'sandbox') continue;
    assert.doesNotMatch(JSON.stringify(environment), /ACCESS_KEY|SESSION_TOKEN/, name);
    assert.deepEqual(
      volumes.flatMap((volume) => /^config-([\w-]+):/.exec(volume)?.[1] ?? []),
      [name === 'temporal-namespace' ? 'workflows' : name.replace('workers-', '')],
    );
  }
});

test('long-running services have a health check, and one-off services have a dependent', () => {
  for (const [name, { restart, healthcheck }] of services) {
    if (restart?.includes('unless-stopped') || ['demo', 'sandbox'].includes(name))
      assert.ok(healthcheck, `${name} has no health check`);
    else
      assert.ok(
        services.some(([, other]) => name in other.depends_on),
        `no service depends on ${name}`,
      );
  }
});

test('every worker role has a service whose health check covers that role', () => {
  const hosted = services.flatMap(([, { command = [], healthcheck }]) => {
    const at = command.indexOf('--host');
    if (at < 0) return [];
    assert.equal(healthcheck?.test.at(-1), command[at + 1]);
    return [command[at + 1] ?? ''];
  });
  assert.deepEqual(hosted.toSorted(), WORKER_TASK_QUEUE_KINDS.toSorted());
  for (const host of hosted) assert.ok(host in TASK_QUEUES);
});

test(
  'the compose-spec parser accepts the file and rejects broken variants of it',
  { skip: await skipWithout('compose-spec') },
  async () => {
    const read = (file: string) => promisify(execFile)(spec, ['--format', 'json', file]);
    const spec = await obtainToolByName('compose-spec');
    const { stdout, stderr } = await read(join(root, 'docker-compose.yml'));
    // The parser ignores the environment, and warns about variables without a default.
    assert.doesNotMatch(stderr, /variable is not set/);
    const model = JSON.parse(stdout) as { services: Record<string, unknown> };
    assert.deepEqual(Object.keys(model.services).toSorted(), Object.keys(compose.services).toSorted());
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-compose-'));
    try {
      cpSync(join(root, 'workers/compose'), join(folder, 'workers/compose'), { recursive: true });
      writeFileSync(join(folder, 'intact.yml'), text);
      await read(join(folder, 'intact.yml'));
      for (const [from, to] of [
        ['privileged: true', 'privilegd: true'],
        ['condition: service_healthy', 'condition: service_well'],
        ['retries: 20', 'retries: many'],
        ['\nconfigs:', '\nconfig:'],
      ] as const) {
        assert.ok(text.includes(from), from);
        const broken = join(folder, 'docker-compose.yml');
        writeFileSync(broken, text.replace(from, to));
        await assert.rejects(read(broken), to);
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);

test('every zonewright command in the file exists and uses valid options', async () => {
  const program = buildProgram();
  const ours = services.filter(([, { command = [] }]) => command[0] === 'clients/cli/main.ts');
  assert.deepEqual(ours.map(([name]) => name).toSorted(), [
    'metrics',
    'sandbox',
    'slack',
    'temporal-namespace',
  ]);
  for (const [name, { command = [] }] of ours) {
    let found = program;
    const words = command.slice(1);
    while (words[0] !== undefined && !words[0].startsWith('--')) {
      const next = found.commands.find((one) => one.name() === words[0]);
      assert.ok(next, `${name}: ${words[0]}`);
      found = next;
      words.shift();
    }
    for (const word of words.filter((one) => one.startsWith('--')))
      assert.ok(
        found.options.some(({ long }) => long === word),
        `${name}: ${word}`,
      );
  }
  const dockerfile = read('Dockerfile');
  const [, ...last] =
    /^CMD \[(.*)\]$/m.exec(dockerfile.slice(dockerfile.indexOf('AS sandbox')))?.[1]?.split(', ') ?? [];
  assert.deepEqual(last, ['"sandbox"', '"up"', '"--foreground"']);
});

test("the Slack bot's settings are complete, and its port matches the health check and the published port", () => {
  const { environment, configs, ports, healthcheck } =
    compose.services['slack'] ?? service.parse({ image: '' });
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-compose-'));
  try {
    const secrets = ['slack-bot-token', 'slack-signing-secret', 'aws-credentials'];
    const mounted = new Map(secrets.map((name) => [`/config/files/${name}`, name]));
    for (const { source, target } of configs) mounted.set(target, source);
    const env = Object.fromEntries(
      Object.entries(environment).map(([name, value]) => {
        if (value === `\${${name}:-}`) return [name, ''];
        if (!/^\/(config|etc)\//.test(value)) return [name, value];
        const source = mounted.get(value);
        assert.ok(source, `${name}: nothing is mounted at ${value}`);
        const path = join(folder, source);
        const config = compose.configs[source];
        writeFileSync(path, config && 'file' in config ? read(defaultOf(config.file)) : 'secret');
        return [name, path];
      }),
    );
    const { delivery, botToken } = slackSettings(env);
    assert.deepEqual([delivery, botToken], [{ kind: 'http', port: 3000, signingSecret: 'secret' }, 'secret']);
    assert.match(ports[0] ?? '', /:3000:3000$/);
    assert.match(healthcheck?.test.at(-1) ?? '', /127\.0\.0\.1:3000\/healthz/);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('the code reads every variable that is set for a zonewright container', () => {
  const sources = '{clients,connections,workers,activities,domain,sandbox,toolchain}/**/*.ts';
  const code = globSync(sources, { cwd: root }).map(read).join('\n');
  for (const [name, { environment }] of ownServices) {
    for (const variable of Object.keys(environment)) {
      const known =
        /(^|_)AWS_/.test(variable) ||
        new RegExp(`'${variable.replace(/_FILE$/, '')}(_FILE)?'|[{,] ${variable}: `).test(code);
      assert.ok(known, `${name}: nothing reads ${variable}`);
    }
  }
});

test(
  'only the sandbox is privileged, its image has the required packages, and its UI points at its Temporal',
  AS_ROOT,
  async () => {
    assert.deepEqual(
      services.filter(([, { privileged }]) => privileged).map(([name]) => name),
      ['sandbox'],
    );
    const stage = read('Dockerfile').split('AS sandbox')[1] ?? '';
    const { source } = TOOLS['debian-packages'];
    assert.ok(source.kind === 'apt');
    for (const name of source.packages) assert.match(stage, new RegExp(`\\s${name}\\s`), name);
    const { command = [], healthcheck } = compose.services['sandbox'] ?? service.parse({ image: '' });
    const base = Number(command[command.indexOf('--base-port') + 1]);
    const [temporal, ui] = await portsAfterBase();
    assert.equal(
      compose.services['sandbox-ui']?.environment['TEMPORAL_ADDRESS'],
      `127.0.0.1:${base + temporal}`,
    );
    assert.match(healthcheck?.test.at(-1) ?? '', new RegExp(`127\\.0\\.0\\.1:${base + ui}'`));
  },
);

/** Returns the offsets of the Temporal and UI ports from a sandbox's base port. */
async function portsAfterBase(): Promise<[number, number]> {
  const home = mkdtempSync(join(tmpdir(), 'zonewright-compose-'));
  const base = 31_900; // Below the ephemeral port range.
  try {
    await prepareSandbox(home, { basePort: base });
    const state = readSandboxState(home);
    assert.ok(state);
    return [
      Number(state.temporalAddress.split(':')[1]) - base,
      Number(new URL(state.temporalUi).port) - base,
    ];
  } finally {
    releaseSandboxIndex(home);
    rmSync(home, { recursive: true });
  }
}
