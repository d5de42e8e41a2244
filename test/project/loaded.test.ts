import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { freshPerson, useTemporal } from '../cli/cli.ts';

const root = join(import.meta.dirname, '../..');

/** Code that the process loads until it ends. */
function filesLoadedBy(program: string, env: Record<string, string>, ...words: string[]): string[] {
  const args = ['--import', join(root, 'test/cli/loaded.ts'), join(root, program), ...words];
  const { stdout } = spawnSync(process.execPath, args, {
    env: { ...process.env, ...env },
    encoding: 'utf8',
  });
  return [...stdout.matchAll(/^loaded file:\/\/(.*)$/gm)].map(([, path = '']) => relative(root, path));
}

test('a worker loads no command line and no sandbox', (t) => {
  const { env } = freshPerson(t);
  // It loads everything, then finds nobody at the address of Temporal.
  useTemporal(env, '127.0.0.1:1');
  const files = filesLoadedBy('workers/main.ts', env);
  assert.ok(files.includes('activities/index.ts'), files.join());
  assert.deepEqual(
    files.filter((path) => /^(clients|sandbox)\//.test(path)),
    [],
  );
});

test('the Slack bot loads no command line and no sandbox', () => {
  const files = filesLoadedBy('clients/slack/serve.ts', {});
  assert.ok(files.includes('clients/slack/bot.ts'), files.join());
  assert.deepEqual(
    files.filter((path) => /^(clients\/cli|sandbox)\//.test(path)),
    [],
  );
});

test('a command that asks nothing of EC2 does not load its package', (t) => {
  const { env } = freshPerson(t);
  useTemporal(env, '127.0.0.1:1');
  const nobody = {
    AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
  };
  const files = filesLoadedBy('clients/cli/main.ts', { ...env, ...nobody }, 'zone', 'list');
  const clients = files.flatMap((path) => /@aws-sdk\/(client-[\w-]+)/.exec(path)?.[1] ?? []);
  assert.ok(clients.includes('client-s3'), files.join());
  assert.ok(!clients.includes('client-ec2'));
  assert.ok(!clients.includes('client-service-quotas'));
});

test('a zone is compared with its file without the client of Temporal', () => {
  const files = filesLoadedBy('clients/requests/update-zone.ts', {});
  assert.ok(files.includes('clients/requests/update-plan.ts'), files.join());
  assert.ok(!files.some((path) => path.includes('/@temporalio/client/')));
});

test('nothing of OpenTelemetry is loaded where nobody wants traces', (t) => {
  const { env } = freshPerson(t);
  useTemporal(env, '127.0.0.1:1');
  const wanted = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1' };
  for (const [program, ...words] of [['workers/main.ts'], ['clients/cli/main.ts', 'op', 'list']] as const) {
    const loads = (more: Record<string, string>): boolean =>
      filesLoadedBy(program, { ...env, ...more }, ...words).some((path) => path.includes('/@opentelemetry/'));
    assert.deepEqual([loads({}), loads(wanted)], [false, true], program);
  }
});
