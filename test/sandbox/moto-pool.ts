/** Starting moto takes ten times as long as emptying it, so the test files of one process reuse its servers. */
import assert from 'node:assert/strict';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startServer } from './server-process.ts';

const idleUrls: string[] = [];

/** Returns an empty moto that only the caller uses until it calls `release`. The server ends with the test process. */
export async function borrowMoto(): Promise<{ url: string; release: () => void }> {
  const idle = idleUrls.pop();
  const url = await (idle === undefined ? start() : reset(idle));
  return { url, release: () => void (idleUrls.includes(url) || idleUrls.push(url)) };
}

async function start(): Promise<string> {
  const port = await findFreeLocalPort();
  await startServer(await obtainToolByName('moto'), ['-H', '127.0.0.1', '-p', String(port)], {}, port);
  return `http://127.0.0.1:${port}`;
}

async function reset(url: string): Promise<string> {
  const response = await fetch(`${url}/moto-api/reset`, { method: 'POST' });
  assert.ok(response.ok, await response.text());
  return url;
}
