/** Tests the fallback when cloud-init wrote no configuration. On real machines: `test/zone/mishaps.test.ts`. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { readUserData } from '../../agents/host/metadata.ts';
import { ensureMachineConfig } from '../../agents/join/user-data.ts';
import { MACHINE_CONFIG_PATH, parseMachineConfig } from '../../domain/machine-config.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { onceAfterCloudInit, renderCloudConfig } from '../../machine/user-data.ts';
import { openMetadata } from '../machine/stand-ins.ts';
import { machineConfig, makeRoot } from './machine-fixture.ts';

const worker = machineConfig('worker');

function filesOf(t: TestContext, { isConfigured = false } = {}) {
  const { files, remove } = makeRoot(worker);
  t.after(remove);
  if (!isConfigured) files.remove(MACHINE_CONFIG_PATH);
  return files;
}

test('a machine reads its configuration from user data if the file is missing or empty', async (t) => {
  const files = filesOf(t);
  for (const _ of ['none', 'empty']) {
    assert.equal(await ensureMachineConfig(files, async () => nodeUserData(worker)), true);
    assert.equal(parseMachineConfig(files.read(MACHINE_CONFIG_PATH) ?? '').role, 'worker');
    files.write({ path: MACHINE_CONFIG_PATH, text: '' });
  }
});

test('a machine that has its configuration does not read user data', async (t) => {
  const files = filesOf(t, { isConfigured: true });
  assert.equal(await ensureMachineConfig(files, () => assert.fail('user data was read')), true);
});

test('a machine belongs to no zone if its user data is a boot test, a script or missing', async (t) => {
  const files = filesOf(t);
  const metadata = await openMetadata();
  t.after(() => metadata[Symbol.asyncDispose]());
  process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = metadata.url;
  const bootTest = renderCloudConfig('a boot test', onceAfterCloudInit('boot-test', 'pass', {}));
  for (const read of [async () => bootTest, async () => '#!/bin/sh\n: [', readUserData])
    assert.equal(await ensureMachineConfig(files, read), false);
  assert.equal(files.read(MACHINE_CONFIG_PATH), undefined);
});

test('an unreachable metadata service is not mistaken for missing user data', async (t) => {
  process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = 'http://127.0.0.1:9';
  await assert.rejects(ensureMachineConfig(filesOf(t), readUserData), /fetch failed/);
});
