import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { sandboxContextFile } from '../../../domain/context.ts';
import { sandboxAddresses } from '../../../sandbox/addresses.ts';
import { buildSandboxContext } from '../../../sandbox/prepare.ts';
import type { SandboxState } from '../../../sandbox/state.ts';
import { createTestUser, zonewright } from './cli.ts';

const GOOD = `
temporal: { address: "temporal.example.com:7233", namespace: prod, tls: { serverName: temporal } }
aws: { region: eu-central-1, profile: prod }
store: { bucket: prod-zones }
environment: { name: prod, domain: prod.example.com }
`;

const SANDBOX_STATE: SandboxState = {
  id: 'a-sandbox',
  startedAt: '2030-01-01T00:00:00.000Z',
  addresses: sandboxAddresses(7),
  region: 'us-east-1',
  accountId: '123456789012',
  awsEndpoint: 'http://127.0.0.1:4566',
  temporalAddress: '127.0.0.1:7233',
  zoneProxy: '198.18.0.1:7234',
  temporalUi: 'http://127.0.0.1:8233',
  workerMetrics: '127.0.0.1:9464',
  namespace: 'dev',
  accessKeyId: 'AKIAEXAMPLE',
  secretAccessKey: 'a-secret-that-nobody-prints',
  bucket: 'zonewright-dev',
  environmentDomain: 'dev.zonewright.test',
  sourceImageName: 'debian-12',
  processes: [],
};

function writeContext(env: Record<string, string>, name: string, text: string): void {
  const folder = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, `${name}.yaml`), text);
}

function pretendSandbox(env: Record<string, string>): void {
  const home = env['ZONEWRIGHT_SANDBOX_HOME'] ?? '';
  mkdirSync(home, { recursive: true });
  writeFileSync(sandboxContextFile(home), JSON.stringify(buildSandboxContext(home, SANDBOX_STATE)));
}

const json = async (args: readonly string[], env: Record<string, string>): Promise<unknown> => {
  const { code, stdout, stderr } = await zonewright([...args, '--json'], { env });
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout);
};

test('a user without contexts gets an error that says what to do', async (t) => {
  const { env } = createTestUser(t);
  assert.deepEqual(await json(['context', 'list'], env), { format: 'contexts/1', contexts: [] });
  const { code, stderr } = await zonewright(['context', 'show'], { env });
  assert.equal(code, 2);
  assert.match(stderr, /^error: Cannot tell which context to use/);
  assert.match(stderr, /expected: "zonewright sandbox up"/);
});

test('context use stores the selected context', async (t) => {
  const { env } = createTestUser(t);
  writeContext(env, 'prod', GOOD);
  writeContext(env, 'staging', GOOD);
  const { code } = await zonewright(['context', 'use', 'prod'], { env });
  assert.equal(code, 0);
  assert.deepEqual(await json(['context', 'list'], env), {
    format: 'contexts/1',
    contexts: [
      { name: 'prod', current: true },
      { name: 'staging', current: false },
    ],
  });
});

test('the sandbox is the default while it is up, and its secret is not shown', async (t) => {
  const { env } = createTestUser(t);
  pretendSandbox(env);
  const shown = await zonewright(['context', 'show', '--json'], { env });
  const context = JSON.parse(shown.stdout) as Record<string, Record<string, unknown>>;
  assert.equal(context['name'], 'sandbox');
  assert.equal(context['temporal']?.['address'], SANDBOX_STATE.temporalAddress);
  assert.equal(context['environment']?.['domain'], SANDBOX_STATE.environmentDomain);
  assert.ok(!shown.stdout.includes(SANDBOX_STATE.secretAccessKey));
});

test('ZONEWRIGHT_CONTEXT overrides the selected context, which overrides the sandbox', async (t) => {
  const { env } = createTestUser(t);
  pretendSandbox(env);
  writeContext(env, 'prod', GOOD);
  writeContext(env, 'staging', GOOD);
  await zonewright(['context', 'use', 'prod'], { env });
  const chosen = (await json(['context', 'show'], env)) as { name: string };
  assert.equal(chosen.name, 'prod');
  const named = (await json(['context', 'show'], { ...env, ZONEWRIGHT_CONTEXT: 'staging' })) as {
    name: string;
  };
  assert.equal(named.name, 'staging');
});

test('an unknown context is not selected, and the error lists the existing ones', async (t) => {
  const { env } = createTestUser(t);
  writeContext(env, 'prod', GOOD);
  const { code, stderr } = await zonewright(['context', 'use', 'prd'], { env });
  assert.equal(code, 2);
  assert.equal(stderr, 'error: Cannot use context "prd": no such context\n  expected: one of prod\n');
  const { contexts } = (await json(['context', 'list'], env)) as { contexts: { current: boolean }[] };
  assert.deepEqual(
    contexts.map(({ current }) => current),
    [false],
  );
});

test('an invalid context is refused with path, value and expectation', async (t) => {
  const { env } = createTestUser(t);
  const wrong = GOOD.replace('temporal.example.com:7233', 'temporal.example.com').replace('bucket', 'buckt');
  writeContext(env, 'prod', wrong);
  const { code, stderr } = await zonewright(['context', 'show', 'prod'], { env });
  assert.equal(code, 2);
  assert.match(stderr, /temporal\.address: "temporal\.example\.com" — expected host:port/);
  assert.match(stderr, /store\.buckt: "prod-zones" — expected no such key; did you mean "bucket"\?/);
});

test('a context that is not valid YAML is refused with the line number', async (t) => {
  const { env } = createTestUser(t);
  writeContext(env, 'prod', 'temporal: {\naws: [');
  const { code, stderr } = await zonewright(['context', 'show', 'prod'], { env });
  assert.equal(code, 2);
  assert.match(stderr, /prod\.yaml\)\n {2}line \d+: .* — expected YAML/);
});
