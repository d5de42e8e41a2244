import { Agent, fetch } from 'undici';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { testConnection } from '../../connections/tcp.ts';

/** HTTPS agent for health checks. Like a kubelet probe, it does not verify the instance's certificate. */
const insecureAgent = new Agent({ connect: { rejectUnauthorized: false } });

/**
 * Runs a health check against an instance's pod IP.
 *
 * @returns why the instance is unhealthy, or `undefined` if it is healthy
 */
export async function probeServiceInstance(
  address: string,
  { type, secure, port, path, timeoutSeconds }: HealthCheck,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (address === '') return 'it has no address';
  if (type === 'none') return undefined;
  const timeoutMs = timeoutSeconds * 1_000;
  try {
    if (type === 'tcp') await testConnection({ host: address, port }, { timeoutMs });
    else {
      const limit = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
      const url = `${secure ? 'https' : 'http'}://${address}:${port}${path}`;
      const answer = await fetch(url, { signal: limit, redirect: 'manual', dispatcher: insecureAgent });
      await answer.body?.cancel();
      // Same success range as kubelet probes.
      if (answer.status < 200 || answer.status >= 400) return `${path} returned HTTP ${answer.status}`;
    }
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    return reasonOf(error);
  }
}
