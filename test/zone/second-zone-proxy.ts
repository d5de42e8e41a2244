/** A second zone proxy with a certificate of its own, at an address in the sandbox's simulated internet. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { NetnsServerProcess } from '../../sandbox/dns/child.ts';
import { internetNamespaceName, namespacePath } from '../../sandbox/network/names.ts';
import { sandboxContextFile, sandboxHomeFromEnv } from '../../domain/context.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../sandbox/zone-proxy-certificate.ts';
import { root, sandbox, USER_ENV } from '../system/cli.ts';

export const SECOND_PROXY_PORT = 17_233;

/** Passes connections from the simulated internet to a Unix socket, which is reachable from every network namespace. */
const FORWARDER = `
const net = require('node:net');
const [host, port, path] = process.argv.slice(1);
net.createServer((client) => {
  const server = net.connect(path);
  for (const [from, to] of [[client, server], [server, client]]) from.on('error', () => to.destroy()).pipe(to);
}).listen(Number(port), host, () => console.log('forwards'));`;

export interface SecondZoneProxy {
  /** The environment of a user whose context names this proxy. */
  readonly env: Readonly<Record<string, string>>;
  readonly stop: () => Promise<void>;
}

export async function startSecondZoneProxy(folder: string): Promise<SecondZoneProxy> {
  const { index, nameServerCidr } = sandbox().addresses;
  const host = nameServerCidr.replace(/\d+\/24$/, '78');
  const port = await findFreeLocalPort();
  createZoneProxyCertificate(folder, host);
  const files = zoneProxyFiles(folder);
  const address = `${host}:${SECOND_PROXY_PORT}`;
  const zoneProxy = { address, listen: `127.0.0.1:${port}`, ...files, caFile: files.certFile };
  const context = JSON.parse(
    readFileSync(sandboxContextFile(sandboxHomeFromEnv(process.env)), 'utf8'),
  ) as object;
  mkdirSync(join(USER_ENV.ZONEWRIGHT_HOME, 'contexts'), { recursive: true });
  writeFileSync(
    join(USER_ENV.ZONEWRIGHT_HOME, 'contexts/second.yaml'),
    JSON.stringify({ ...context, zoneProxy }),
  );
  const env = { ...USER_ENV, ZONEWRIGHT_CONTEXT: 'second' };
  const proxy = spawn(process.execPath, [join(root, 'workers/zone-proxy.ts')], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(proxy, 'exit');
  const path = join(folder, 'proxy.sock');
  const bridge = createServer((client) => {
    const server = connect(port, '127.0.0.1');
    client.on('error', () => server.destroy()).pipe(server);
    server.on('error', () => client.destroy()).pipe(client);
  }).listen(path);
  const forwarder = new NetnsServerProcess({
    name: 'forwarder',
    command: process.execPath,
    namespace: namespacePath(internetNamespaceName(index)),
    ready: /^forwards/m,
    args: ['--eval', FORWARDER, host, String(SECOND_PROXY_PORT), path],
  });
  await forwarder.start();
  const stop = async () => {
    proxy.kill('SIGKILL');
    bridge.close();
    await Promise.all([exited, forwarder.close()]);
  };
  return { env, stop };
}
