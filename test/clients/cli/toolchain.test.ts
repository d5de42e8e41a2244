import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestUser, zonewright } from './cli.ts';

test('toolchain status lists every tool with its pinned version and installs nothing', async (t) => {
  const { env } = createTestUser(t);
  const { code, stdout } = await zonewright(['toolchain', 'status', '--json'], { env });
  assert.equal(code, 0);
  const { tools } = JSON.parse(stdout) as { tools: { name: string; version: string }[] };
  const names = tools.map(({ name }) => name);
  for (const name of ['temporal', 'etcd', 'kubelet', 'versitygw', 'base-root'])
    assert.ok(names.includes(name), name);
  for (const { name, version } of tools) assert.notEqual(version, '', name);
});

test('an unknown tool is refused with a suggestion', async (t) => {
  const { env } = createTestUser(t);
  const { code, stderr } = await zonewright(['toolchain', 'install', 'kubelt'], { env });
  assert.equal(code, 2);
  assert.match(
    stderr,
    /^error: Cannot install "kubelt": there is no such tool\n {2}expected: did you mean "kubelet"\?\n$/,
  );
});
