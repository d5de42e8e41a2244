/** A real etcd and API server run on nothing but the files that `pki issue` wrote. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request, type RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { until } from '../../waiting.ts';
import { runInProcess } from './in-process.ts';

const CATALOG = `
schema: promenade/PKICatalog/v1
data:
  certificate_authorities:
    kubernetes:
      certificates:
        - { document_name: apiserver, common_name: apiserver, kubernetes_service_names: [kubernetes.default.svc.cluster.local] }
        - { document_name: admin, common_name: admin, groups: ['system:masters', auditors] }
    etcd:
      certificates:
        - { document_name: etcd, common_name: etcd, hosts: [127.0.0.1] }
        - { document_name: apiserver-etcd, common_name: apiserver }
  keypairs: [{ name: service-account }]
`;

test('the API server reaches etcd, takes users and groups from certificates, and accepts its own tokens', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'zonewright-pki-servers-'));
  const children: ChildProcess[] = [];
  t.after(async () => {
    await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
    rmSync(cwd, { recursive: true });
  });
  writeFileSync(join(cwd, 'catalog.yaml'), CATALOG);
  assert.equal((await runInProcess('pki', 'issue', join(cwd, 'catalog.yaml'), '--out', cwd)).code, 0);

  const start = async (tool: 'etcd' | 'kube-apiserver', flags: Record<string, string>) => {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    children.push(spawn(await obtainToolByName(tool), args, { cwd, stdio: 'ignore' }));
  };
  const etcd = `https://127.0.0.1:${await findFreeLocalPort()}`;
  const port = await findFreeLocalPort();
  await start('etcd', {
    'listen-client-urls': etcd,
    'advertise-client-urls': etcd,
    'listen-peer-urls': `http://127.0.0.1:${await findFreeLocalPort()}`,
    'cert-file': 'certificates/etcd.crt',
    'key-file': 'certificates/etcd.key',
    'trusted-ca-file': 'authorities/etcd.crt',
    'client-cert-auth': 'true',
  });
  await start('kube-apiserver', {
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': String(port),
    'etcd-servers': etcd,
    'etcd-cafile': 'authorities/etcd.crt',
    'etcd-certfile': 'certificates/apiserver-etcd.crt',
    'etcd-keyfile': 'certificates/apiserver-etcd.key',
    'client-ca-file': 'authorities/kubernetes.crt',
    'tls-cert-file': 'certificates/apiserver.crt',
    'tls-private-key-file': 'certificates/apiserver.key',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': 'keypairs/service-account.pub',
    'service-account-signing-key-file': 'keypairs/service-account.key',
    'authorization-mode': 'RBAC',
  });

  const read = (path: string) => readFileSync(join(cwd, path));
  const as = (name: string) => ({
    cert: read(`certificates/${name}.crt`),
    key: read(`certificates/${name}.key`),
  });
  const server = {
    host: '127.0.0.1',
    port,
    servername: 'kubernetes.default.svc',
    ca: read('authorities/kubernetes.crt'),
  };
  const post = async (path: string, body: object, user: RequestOptions) => {
    const call = request({ ...server, ...user, path, method: 'POST', agent: false });
    call.setHeader('content-type', 'application/json').end(JSON.stringify(body));
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    const { status } = (await json(response)) as {
      status: { token: string; userInfo: { username: string; groups: string[] } };
    };
    if (response.statusCode !== 201) throw new Error(`status ${response.statusCode}`);
    return status;
  };
  const whoIs = async (user: RequestOptions) =>
    (await post('/apis/authentication.k8s.io/v1/selfsubjectreviews', {}, user)).userInfo;

  const accounts = '/api/v1/namespaces/default/serviceaccounts';
  await until('the API server to store an object', 120, () =>
    post(accounts, { metadata: { name: 'robot' } }, as('admin')).then(() => true),
  );
  const { username, groups } = await whoIs(as('admin'));
  assert.deepEqual([username, groups], ['admin', ['system:masters', 'auditors', 'system:authenticated']]);
  await assert.rejects(whoIs(as('apiserver-etcd')));
  const { token } = await post(`${accounts}/robot/token`, { spec: {} }, as('admin'));
  const robot = await until('the token to be accepted', 30, () =>
    whoIs({ headers: { authorization: `Bearer ${token}` } }),
  );
  assert.equal(robot.username, 'system:serviceaccount:default:robot');
});
