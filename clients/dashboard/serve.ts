/** Serves the dashboard to this computer alone. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { escaped } from '../pictures/svg.ts';
import { pageAt, type Ask } from './pages.ts';

const HEADERS = {
  'content-type': 'text/html; charset=utf-8',
  'cache-control': 'no-store',
  // Names and reasons are written by many people: nothing of a page is ever run or fetched.
  'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
};

/** @param port 0 for any that is free. @throws {ClientError} when it is taken */
export async function serveDashboard(ask: Ask, port: number): Promise<{ server: Server; url: string }> {
  const server = createServer((request, response) => void answer(request, response, ask));
  server.listen(port, '127.0.0.1');
  await once(server, 'listening').catch((cause: unknown) => {
    const expectation = 'another port, by "--port"';
    throw new ClientError(EXIT.refused, `Cannot serve at port ${port}`, { cause, expectation });
  });
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
}

async function answer(request: IncomingMessage, response: ServerResponse, ask: Ask): Promise<void> {
  const end = (status: number, body: string) => response.writeHead(status, HEADERS).end(body);
  const { method = '', url = '/', headers } = request;
  // A page elsewhere may have its own name lead here, and would read what it is not to know.
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(headers.host ?? '')) return void end(403, 'Not by this name');
  if (method !== 'GET') return void end(405, 'This page is only to be looked at');
  try {
    const page = await pageAt(url, ask);
    end(page === undefined ? 404 : 200, page ?? 'There is no such page');
  } catch (error) {
    end(error instanceof URIError ? 400 : 500, escaped(`This page cannot be made: ${reasonOf(error)}`));
  }
}
