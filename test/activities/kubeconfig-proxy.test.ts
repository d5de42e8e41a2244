/** Where the connection to a kubeconfig's API server goes. The expected hosts are those of Go's `httpproxy`, which kubectl uses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import tls from 'node:tls';
import { KubeconfigDispatcher } from '../../activities/kubeconfig/dispatcher.ts';

const PROXY = 'https://127.0.0.2:3128';

/** No connection is made. The first case shows that on loopback. */
const CASES = [
  { host: '127.0.0.1', env: { HTTPS_PROXY: PROXY }, expected: '127.0.0.1' },
  { host: '192.0.2.1', env: { HTTPS_PROXY: PROXY }, expected: '127.0.0.2' },
  { host: '192.0.2.1', env: { HTTPS_PROXY: PROXY, NO_PROXY: '192.0.2.0/24' }, expected: '192.0.2.1' },
  { host: '192.0.2.1', env: { HTTP_PROXY: PROXY }, expected: '192.0.2.1' },
  { host: '192.0.2.1', env: { NO_PROXY: '*' }, cluster: { 'proxy-url': PROXY }, expected: '127.0.0.2' },
];

test('the proxy variables apply to the API server as they do for kubectl', async (t) => {
  t.mock.method(tls, 'connect', ({ host }) => {
    throw new Error(`would connect to ${host}`);
  });
  const environment = t.mock.property(process, 'env');
  for (const { host, env, cluster = {}, expected } of CASES) {
    environment.mock.mockImplementation(env);
    const server = new URL(`https://${host}:6443`);
    const dispatcher = new KubeconfigDispatcher({ server, cluster, user: { token: 'x' } }, true);
    await assert.rejects(dispatcher.request({ origin: server.origin, path: '/version', method: 'GET' }), {
      message: `would connect to ${expected}`,
    });
    await dispatcher.closeConnections();
  }
});
