/** Tests `router.default` with a real HAProxy. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { renderHaproxy } from '../../domain/discovery/haproxy.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { until } from '../waiting.ts';
import { TestInstance } from './router-fixture.ts';

test('the default service gets only the requests that name no service', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-default-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const routes = new Map();
  for (const [name, proxy] of [['home', { isDefault: true }], ['shop']]) {
    const instance = await TestInstance.start(name, '127.0.0.1');
    t.after(() => instance.die());
    routes.set(name, { scheme: 'http', names: [], hosts: { 1: instance.address }, proxy });
  }
  const port = await findFreeLocalPort();
  const file = join(folder, 'haproxy.cfg');
  writeFileSync(
    file,
    renderHaproxy(routes, { statsSocket: join(folder, 'stats'), bind: '127.0.0.1', httpPort: port }),
  );
  const haproxy = spawn(await obtainToolByName('haproxy'), ['-db', '-f', file], { stdio: 'ignore' });
  t.after(() => haproxy.kill());
  async function answer(path, host = '127.0.0.1') {
    const [response] = await once(
      get({ host: '127.0.0.1', port, path, agent: false, headers: { host } }),
      'response',
    );
    return text(response);
  }
  await until('HAProxy to route', 30, async () => (await answer('/', 'shop.test')) === 'shop\n/\n', 50);

  assert.equal(await answer('/'), 'home\n/\n');
  assert.equal(await answer('/shopping', 'balancer.test'), 'home\n/shopping\n');
  assert.equal(await answer('/shop/cart'), 'shop\n/cart\n/shop');
  assert.equal(await answer('/', 'missing.zone.local'), 'no such service');
});
