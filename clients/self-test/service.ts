/** The self-test's service, and the requests with which this computer checks it through the zone's border. */
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { MINUTE } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { RequestCounts } from '../../domain/self-test/report.ts';

export const SERVICE = 'self-test';

/** The service answers with its version. */
export type Version = 'first' | 'second';

export function servicesFile(version: Version): Record<string, unknown> {
  const script = [
    'mkdir -p /tmp/www',
    `echo ${version} > /tmp/www/index.html`,
    'trap exit TERM',
    'httpd -f -p 8080 -h /tmp/www &',
    'wait',
  ].join('\n');
  return {
    [SERVICE]: {
      num_instances: 2,
      min_available: 1,
      one_per_node: false,
      public_endpoints: [{ name: SERVICE, port: 8080, scheme: 'http' }],
      health: { path: '/' },
      containers: [
        { name: 'web', image: 'zonewright.dev/busybox:1', port: 8080, args: ['sh', '-c', script] },
      ],
    },
  };
}

export interface Border {
  readonly address: string;
  readonly port: number;
  readonly domain: string;
}

const REQUEST_MS = 10_000;
const PAUSE_MS = 200;
/** Enough consecutive answers to have reached every instance. */
const STREAK = 10;

/** Returns the body of a successful response, or else what went wrong. */
async function request({ address: host, port, domain }: Border): Promise<string> {
  const options = {
    host,
    port,
    headers: { host: `${SERVICE}.${domain}` },
    agent: false,
    signal: AbortSignal.timeout(REQUEST_MS),
  };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(options, resolve).on('error', reject);
    });
    const body = await text(response);
    return response.statusCode === 200 ? body.trim() : `status ${response.statusCode}`;
  } catch (error) {
    return reasonOf(error);
  }
}

/** Waits until only this version answers. @throws {ZonewrightError} `GateFailed` */
export async function expectVersion(
  border: Border,
  version: Version,
  signal: AbortSignal,
  limitMs = 3 * MINUTE,
): Promise<void> {
  const end = Date.now() + limitMs;
  for (let streak = 0; streak < STREAK;) {
    const answer = await request(border);
    streak = answer === version ? streak + 1 : 0;
    if (streak === 0 && Date.now() > end)
      throw new ZonewrightError(
        'GateFailed',
        `The border at ${border.address} answered "${answer.slice(0, 200)}"; expected "${version}"`,
      );
    await sleep(PAUSE_MS, undefined, { signal });
  }
}

/** Sends requests while `change` runs, and adds them to `counts`. @throws {ZonewrightError} `GateFailed` if any fails */
export async function withoutFailedRequests<T>(
  border: Border,
  counts: RequestCounts,
  change: () => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const failures: string[] = [];
  const send = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      const answer = await request(border);
      counts.sent += 1;
      if (answer !== 'first' && answer !== 'second') failures.push(answer.slice(0, 200));
      await sleep(PAUSE_MS);
    }
    counts.failed += failures.length;
  };
  const sending = send();
  const result = await change().finally(() => {
    ended.abort();
    return sending;
  });
  if (failures.length === 0) return result;
  throw new ZonewrightError(
    'GateFailed',
    `${failures.length} requests to the border failed, the first with "${failures[0]}"`,
  );
}
