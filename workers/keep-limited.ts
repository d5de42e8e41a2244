import { setTimeout as sleep } from 'node:timers/promises';
import { reasonOf } from '../domain/failures/failure.ts';
import { say } from './log.ts';

const EVERY_MS = 60_000;

/**
 * What services keep in etcd is looked at by the only user of it who may take rights away; it takes no operation, and every border
 * does.
 *
 * @param limit answers the services that may write no more
 * @param tell absent where nobody asks for metrics: the limit holds there as well
 */
export async function keepLimited(
  limit: () => Promise<Readonly<Record<string, string>>>,
  tell: ((services: readonly string[]) => void) | undefined,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const overfull = await limit();
      tell?.(Object.keys(overfull));
    } catch (error) {
      say({ level: 'WARN', message: 'cannot limit what services keep in etcd', error: reasonOf(error) });
    }
    await sleep(EVERY_MS, undefined, { signal, ref: false }).catch(() => undefined);
  }
}
