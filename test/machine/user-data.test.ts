import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { parse } from 'yaml';
import { InvalidInput } from '../../domain/errors.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { compactPython, renderCloudConfig, USER_DATA_LIMIT_BYTES } from '../../machine/user-data.ts';
import { machineConfig } from '../agents/machine-fixture.ts';

const hex = (letter: string): string => letter.repeat(64);
const place = { bakeId: hex('a'), region: 'us-west-2', bucket: 'prod-zones', digest: hex('b') };
const builder = { ...place, archiveSha256: hex('c') };

interface CloudConfig {
  readonly preserve_hostname: boolean;
  readonly write_files: readonly {
    readonly path: string;
    readonly content: string;
    readonly permissions: string;
  }[];
  readonly runcmd?: readonly (readonly string[])[];
}
const read = (userData: string): CloudConfig => {
  assert.ok(userData.startsWith('#cloud-config\n'));
  assert.ok(Buffer.byteLength(userData) <= USER_DATA_LIMIT_BYTES);
  return parse(userData) as CloudConfig;
};

test("a builder's user data is deterministic and writes only to /run", () => {
  assert.equal(bakeUserData(builder), bakeUserData({ ...builder }));
  const { write_files: files, runcmd } = read(bakeUserData(builder));
  assert.ok(files.every(({ path }) => path.startsWith('/run/')));
  assert.deepEqual(runcmd?.at(-1), ['systemctl', 'start', '--no-block', 'zonewright-bake.service']);
  const unit = files.find(({ path }) => path.endsWith('.service'))?.content ?? '';
  assert.match(unit, /^After=cloud-final\.service/m);
});

test('user data of a builder fits with the longest names', () => {
  read(bakeUserData({ ...builder, bucket: 'b'.repeat(63), region: 'us-gov-northeast-1', attempt: hex('d') }));
});

test("user data of the self-test's builder fits with its deadline and the longest names", () => {
  const names = { bakeId: 'a'.repeat(32), bucket: 'b'.repeat(63), region: 'us-gov-northeast-1' };
  read(bakeUserData({ ...builder, ...names, upgrade: true, expiresAt: '2030-01-01T00:00:00Z' }));
});

test('the programs in user data are Python that compiles', () => {
  for (const userData of [bakeUserData(builder), bootTestUserData(place)]) {
    const program = read(userData).write_files.find(({ path }) => path.endsWith('.py'))?.content ?? '';
    const check = 'import sys; compile(sys.stdin.read(), "program", "exec")';
    const { status, stderr } = spawnSync('python3', ['-c', check], { input: program, encoding: 'utf8' });
    assert.equal(status, 0, stderr);
  }
});

test('compactPython() drops comments and docstrings, keeps string contents, and indents by one space', () => {
  const text = '# comment\ndef f():\n    """Says."""\n    if True:\n        return "# no comment"\n';
  assert.equal(compactPython(text), 'def f():\n if True:\n  return "# no comment"\n');
});

test("user data above EC2's size limit is refused", () => {
  const files = [{ path: '/run/x', content: 'x'.repeat(16_384), permissions: '0644' }];
  assert.throws(
    () => renderCloudConfig('it', { files, commands: [] }),
    (error) => error instanceof InvalidInput && /at most 16384 bytes/.test(error.message),
  );
});

test("a node's user data contains only its configuration", () => {
  const { preserve_hostname, write_files: files, runcmd } = read(nodeUserData(machineConfig('worker')));
  assert.equal(preserve_hostname, true);
  assert.equal(runcmd, undefined);
  assert.deepEqual(
    files.map(({ path }) => path),
    ['/etc/zonewright/machine.json'],
  );
  const config = machineConfigSchema.parse(JSON.parse(files[0]?.content ?? ''));
  assert.equal(config.cluster.nodePodCidr, '10.64.3.0/24');
  assert.equal(config.storePrefix, '');
});

test('an invalid machine configuration is refused when its user data is rendered', () => {
  const config = machineConfig('worker');
  const wrong = [
    [{ ...config, role: 'master' }, /role: "master"/],
    [{ ...config, storePrefix: 'no-slash' }, /storePrefix: "no-slash" — expected .*slash/],
    [
      { ...config, cluster: { ...config.cluster, apiEndpoint: 'http://10.0.0.1:6443' } },
      /apiEndpoint.*https/,
    ],
    [{ ...config, secret: 'x' }, /secret/],
  ] as const;
  for (const [value, message] of wrong) {
    assert.throws(
      () => nodeUserData(value as never),
      (error) => error instanceof InvalidInput && message.test(error.message),
    );
  }
});
