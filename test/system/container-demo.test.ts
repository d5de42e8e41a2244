/**
 * Runs the container command that `npm start` names on macOS and Windows, under Podman. Node's image is a stand-in, and the
 * container gets this computer's npm cache and tools instead of downloading them.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { split } from 'shlex';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { skipWithout } from '../optional-tools.ts';
import { CHECKOUT } from '../project/checkout-copy.ts';
import { ContainerEngine } from './compose/engine.ts';
import { buildNodeStandIn } from './compose/node-image.ts';
import { until } from '../waiting.ts';

function commandOn(platform: string, entry = ['bin/bootstrap.mjs', 'clients/cli/main.ts']): string[] {
  const pretend = `--import=data:text/javascript,Object.defineProperty(process,'platform',{value:'${platform}'})`;
  const { status, stderr } = spawnSync(process.execPath, [pretend, ...entry, 'start'], {
    cwd: CHECKOUT,
    encoding: 'utf8',
  });
  assert.equal(status, 2, stderr);
  return split(/docker run (.*)/.exec(stderr)?.[1] ?? assert.fail(stderr));
}

test('macOS and Windows get the same command, from npm start and from zonewright start', () => {
  assert.deepEqual(commandOn('win32'), commandOn('darwin', ['bin/cli.mjs']));
});

test(
  'the command runs the light demo, and its link works outside the container',
  { skip: await skipWithout('podman', 'slim-root') },
  async (t) => {
    await obtainAllTools(['etcd', 'haproxy', 'kube-apiserver', 'temporal', 'versitygw'], { pinned: true });
    const folder = mkdtempSync('/var/tmp/zonewright-demo-');
    const engine = await ContainerEngine.start(folder);
    t.after(async () => {
      await engine.stop();
      rmSync(folder, { recursive: true });
    });
    const args = commandOn('darwin');
    await buildNodeStandIn(
      engine,
      args.find((word) => word.includes('/node:'))!,
    );
    const npmCache = execFileSync('npm', ['config', 'get', 'cache'], { encoding: 'utf8' }).trim();
    await engine.podman(
      'run',
      '--detach',
      '--name=demo',
      `--volume=${npmCache}:/root/.cache/npm`,
      `--volume=${join(cacheRoot(), 'tools')}:/root/.cache/zonewright/tools:ro`,
      ...args,
    );
    let screen = '';
    t.after(() => console.log(screen));
    await until('the shell', 600, async () =>
      (screen = await engine.podman('logs', 'demo')).includes('This is a shell'),
    );
    assert.match(screen, /every step went as planned; \d+ requests, 0 failed/);
    const [link = ''] = /http:\S+workflows\?query=\S+/.exec(screen) ?? [];
    const list = link.replace('/namespaces', '/api/v1/namespaces');
    await until('the stuck roll', 30, async () =>
      (await (await fetch(list)).text()).includes('roll-zone03-web'),
    );
  },
);
