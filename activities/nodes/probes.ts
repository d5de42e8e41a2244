/** Requests of a border to what runs on other machines. Each throws why it was not answered. */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:tls';

export const PROBE_MS = 4_000;

/**
 * The kernel accepts a connection for a process that stands still; only the process answers a greeting. Nothing is sent after
 * that, so it is no matter who it is.
 */
export async function greets(host: string, port: number): Promise<void> {
  const socket = connect({ host, port, rejectUnauthorized: false });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(PROBE_MS) });
  } finally {
    socket
      .on('error', () => undefined)
      .end()
      .destroySoon();
    setTimeout(() => socket.destroy(), PROBE_MS).unref();
  }
}

export async function saysOk(url: string): Promise<void> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(PROBE_MS) });
  await answer.arrayBuffer();
  if (!answer.ok) throw new Error(`it answers ${answer.status}`);
}

/** @param server `10.64.0.2:1053` */
export async function resolves(server: string, names: readonly string[]): Promise<void> {
  const resolver = new Resolver({ timeout: PROBE_MS / 2, tries: 2 });
  resolver.setServers([server]);
  await Promise.all(names.map((name) => resolver.resolve4(name)));
}
