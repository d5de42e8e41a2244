import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { createTestUser, useTemporal } from '../clients/cli/cli.ts';

const root = join(import.meta.dirname, '../..');

/** Runs a program to completion, and returns the modules that it loaded. */
function filesLoadedBy(program: string, env: Record<string, string>, ...words: string[]): string[] {
  const args = ['--import', join(root, 'test/clients/cli/loaded.ts'), join(root, program), ...words];
  const { stdout } = spawnSync(process.execPath, args, {
    env: { ...process.env, ...env },
    encoding: 'utf8',
  });
  return [...stdout.matchAll(/^loaded file:\/\/(.*)$/gm)].map(([, path = '']) => relative(root, path));
}

test('a worker loads no CLI or sandbox code', (t) => {
  const { env } = createTestUser(t);
  // The worker loads all its modules, then fails to connect to Temporal.
  useTemporal(env, '127.0.0.1:1');
  const files = filesLoadedBy('workers/main.ts', env);
  assert.ok(files.includes('activities/index.ts'), files.join());
  assert.deepEqual(
    files.filter((path) => /^(clients|sandbox)\//.test(path)),
    [],
  );
});

test('the Slack bot loads no CLI or sandbox code', () => {
  const files = filesLoadedBy('clients/slack/serve.ts', {});
  assert.ok(files.includes('clients/slack/bot.ts'), files.join());
  assert.deepEqual(
    files.filter((path) => /^(clients\/cli|sandbox)\//.test(path)),
    [],
  );
});

test('a command that does not call EC2 does not load the EC2 client', (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const unreachableAws = {
    AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
  };
  const files = filesLoadedBy('clients/cli/main.ts', { ...env, ...unreachableAws }, 'zone', 'list');
  const clients = files.flatMap((path) => /@aws-sdk\/(client-[\w-]+)/.exec(path)?.[1] ?? []);
  assert.ok(clients.includes('client-s3'), files.join());
  assert.ok(!clients.includes('client-ec2'));
  assert.ok(!clients.includes('client-service-quotas'));
});

test('planning a zone update does not load the Temporal client', () => {
  const files = filesLoadedBy('planning/requests/update-zone.ts', {});
  assert.ok(files.includes('planning/updates/update-plan.ts'), files.join());
  assert.ok(!files.some((path) => path.includes('/@temporalio/client/')));
});

test('OpenTelemetry is loaded only if tracing is configured', (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const tracing = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1' };
  for (const [program, ...words] of [['workers/main.ts'], ['clients/cli/main.ts', 'op', 'list']] as const) {
    const loads = (more: Record<string, string>): boolean =>
      filesLoadedBy(program, { ...env, ...more }, ...words).some((path) => path.includes('/@opentelemetry/'));
    assert.deepEqual([loads({}), loads(tracing)], [false, true], program);
  }
});
