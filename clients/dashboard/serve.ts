/** Serves the dashboard on the loopback interface only. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ClientError } from '../../connections/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { escapeXml } from '../pictures/svg.ts';
import type { CliCommandRunner } from './commands.ts';
import { DashboardPages } from './pages.ts';
import { isLoopbackAddress } from '../../domain/network/host-port.ts';

const HEADERS = {
  'content-type': 'text/html; charset=utf-8',
  'cache-control': 'no-store',
  // Pages contain user-written names and reasons, so forbid all scripts and external resources.
  'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
};

/**
 * Starts the dashboard's HTTP server on 127.0.0.1.
 *
 * @param port 0 for any free port
 * @throws {ClientError} if the port is in use
 */
export async function serveDashboard(
  run: CliCommandRunner,
  port: number,
): Promise<{ server: Server; url: string }> {
  const pages = new DashboardPages(run);
  const server = createServer((request, response) => void handleRequest(request, response, pages));
  server.listen(port, '127.0.0.1');
  await once(server, 'listening').catch((cause: unknown) => {
    const expectation = 'a free port; choose one with "--port"';
    throw new ClientError('refused', `Cannot serve at port ${port}`, { cause, expectation });
  });
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
}

async function handleRequest(
  request: IncomingMessage,
  response: ServerResponse,
  pages: DashboardPages,
): Promise<void> {
  const end = (status: number, body: string) => response.writeHead(status, HEADERS).end(body);
  const { method = '', url = '/', headers } = request;
  // Prevent DNS rebinding: another site could point its own host name at 127.0.0.1 and read these pages.
  if (!isLoopbackAddress(headers.host ?? ''))
    return void end(403, 'Forbidden: use 127.0.0.1 or localhost as the host name');
  if (method !== 'GET') return void end(405, 'The dashboard is read-only');
  try {
    const page = await pages.render(url);
    end(page === undefined ? 404 : 200, page ?? 'There is no such page');
  } catch (error) {
    end(error instanceof URIError ? 400 : 500, escapeXml(`Cannot render this page: ${reasonOf(error)}`));
  }
}
