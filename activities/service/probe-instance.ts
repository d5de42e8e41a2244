import { connect } from 'node:net';
import { Agent, fetch } from 'undici';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';

/** The kubelet verifies no certificate either: it is asked whether somebody is well, and not who it is. */
const anybody = new Agent({ connect: { rejectUnauthorized: false } });

/**
 * Asks an instance at its own address, over the pod network.
 *
 * @returns why it is not well; `undefined` when it is
 */
export async function askInstance(
  address: string,
  { type, secure, port, path, timeoutSeconds }: HealthCheck,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (address === '') return 'it has no address';
  const timeoutMs = timeoutSeconds * 1_000;
  try {
    if (type === 'tcp') await connects(address, port, timeoutMs);
    else {
      const limit = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
      const url = `${secure ? 'https' : 'http'}://${address}:${port}${path}`;
      const answer = await fetch(url, { signal: limit, redirect: 'manual', dispatcher: anybody });
      await answer.body?.cancel();
      // As the kubelet counts them.
      if (answer.status < 200 || answer.status >= 400) return `${path} answers ${answer.status}`;
    }
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    return reasonOf(error);
  }
}

const connects = (host: string, port: number, timeout: number): Promise<void> =>
  new Promise((resolve, reject) => {
    const socket = connect({ host, port, timeout });
    socket.once('connect', () => {
      socket.destroy();
      resolve();
    });
    socket.once('timeout', () => socket.destroy(new Error(`no answer within ${timeout / 1_000} s`)));
    socket.once('error', reject);
  });
