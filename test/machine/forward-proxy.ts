/** An HTTP proxy and the web servers behind it, all on loopback addresses. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFile, readFileSync } from 'node:fs';
import { createServer, request, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, type AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream';

export interface ProxiedSite extends Disposable {
  readonly proxyUrl: string;
  /** Three servers of the same files. `mirror` has an address of its own, so that it can be exempted from the proxy. */
  readonly urls: Readonly<Record<'http' | 'https' | 'mirror', string>>;
  readonly certificatePath: string;
  /** Each file that was served, such as `https file.txt by proxy` or `mirror file.txt directly`. */
  readonly downloads: readonly string[];
}

/** Not 127.0.0.1, which the scripts always exempt from the proxy. */
const SITE = '127.0.0.2';
export const MIRROR = '127.0.0.3';
/** The source address of the proxy's connections, by which the servers recognize it. */
const PROXY = '127.0.0.4';

async function listen(server: Server, host: string): Promise<string> {
  await once(server.listen(0, host), 'listening');
  return `${host}:${(server.address() as AddressInfo).port}`;
}

/** Forwards plain requests and opens tunnels, but only to these addresses. */
function createProxy(allowed: readonly string[]): Server {
  return createServer(({ url = '', method, headers }, response) => {
    if (!allowed.includes(URL.parse(url)?.host ?? '')) return void response.writeHead(403).end();
    request(url, { method, headers, localAddress: PROXY, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    )
      .on('error', () => response.destroy())
      .end();
  }).on('connect', ({ url = '' }, client) => {
    if (!allowed.includes(url)) return void client.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    const [host, port] = url.split(':');
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(client, connect({ host, port: Number(port), localAddress: PROXY }), client, () => undefined);
  });
}

/** Serves the files in a folder. */
export async function openProxiedSite(folder: string): Promise<ProxiedSite> {
  const keyPath = join(folder, 'key.pem');
  const certificatePath = join(folder, 'certificate.pem');
  const flags = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -addext subjectAltName=IP:${SITE}`;
  execFileSync('openssl', [...flags.split(' '), '-keyout', keyPath, '-out', certificatePath], {
    stdio: 'pipe',
  });
  const downloads: string[] = [];
  const serve =
    (server: string): RequestListener =>
    ({ url = '', socket }, response) =>
      readFile(join(folder, basename(url)), (error, content) => {
        if (error) return void response.writeHead(404).end();
        downloads.push(
          `${server} ${basename(url)} ${socket.remoteAddress === PROXY ? 'by proxy' : 'directly'}`,
        );
        response.end(content);
      });
  const tls = { key: readFileSync(keyPath), cert: readFileSync(certificatePath) };
  const servers = [
    createServer(serve('http')),
    createTlsServer(tls, serve('https')),
    createServer(serve('mirror')),
  ];
  const addresses = await Promise.all(servers.map((server, at) => listen(server, at === 2 ? MIRROR : SITE)));
  const proxy = createProxy(addresses);
  return {
    proxyUrl: `http://${await listen(proxy, '127.0.0.1')}`,
    urls: {
      http: `http://${addresses[0]}`,
      https: `https://${addresses[1]}`,
      mirror: `http://${addresses[2]}`,
    },
    certificatePath,
    downloads,
    [Symbol.dispose]: () => [proxy, ...servers].forEach((server) => server.close().closeAllConnections()),
  };
}
