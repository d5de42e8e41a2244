import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { ownNetworkArguments } from '../../bench/own-network.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { deadlineMs } from '../waiting.ts';
import { ZONE_TOOLS } from './fixture.ts';

/** Kubernetes refuses endpoints on loopback, so the tests run in a network namespace in which the pod ranges are local. */
export function inOwnNetwork(
  name,
  { file, count, skip = false, seconds = 900, tools = [...ZONE_TOOLS, 'kubectl', 'temporal'] },
  defineTests,
) {
  if (process.env['ZONEWRIGHT_TEST_INSIDE'] !== undefined) return defineTests();
  test(name, { skip, timeout: deadlineMs(seconds) }, async () => {
    await obtainAllTools(tools);
    const env = { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined };
    const command = [process.execPath, '--test', '--test-force-exit', '--test-reporter=spec', file];
    const { status, stdout } = spawnSync('unshare', ownNetworkArguments(command), { env, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
    assert.match(stdout, new RegExp(`pass ${count}\n`));
  });
}
