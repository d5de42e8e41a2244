import { Context } from '@temporalio/activity';
import { get, type IncomingMessage } from 'node:http';
import { NO_SUCH_SERVICE } from '../../domain/discovery/haproxy-http.ts';
import { NotYet } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { ServiceRequest } from '../../domain/plans/recovery/recover.ts';
import { asActivity } from '../runtime/failures.ts';

export interface NamedServiceRequest extends ServiceRequest {
  readonly service: string;
}

const TIMEOUT_MS = 10_000;
const MAX_LISTED_PROBLEMS = 5;
/** The statuses with which HAProxy reports that no instance answered. */
const GATEWAY_ERRORS: readonly number[] = [502, 503, 504];

/** @param port the HTTP port of the router on this machine */
export const serviceAnswerQueries = (port = 80) => ({
  /** Waits until each service answers a GET request through this border's router. */
  'services.answer': asActivity(
    'request the services through the router',
    async ({ requests }: { readonly requests: readonly NamedServiceRequest[] }): Promise<void> => {
      const signal = Context.current().cancellationSignal;
      const found = await Promise.all(requests.map((request) => problemOf(request, port, signal)));
      const problems = found.filter((problem) => problem !== undefined);
      if (problems.length > 0) throw new NotYet(problems.slice(0, MAX_LISTED_PROBLEMS).join('; '), 2_000);
    },
  ),
});

async function problemOf(
  { service, path, isHealthCheck }: NamedServiceRequest,
  port: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // The router picks the service by the first label. It has no certificate for this name, so it never redirects.
      const headers = { host: `${service}.zone.local` };
      const limit = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
      get({ host: '127.0.0.1', port, path, headers, agent: false, signal: limit }, resolve).on(
        'error',
        reject,
      );
    });
    const { statusCode: status = 0 } = response;
    const isUnrouted = status === 404 && (await firstChunkOf(response)) === NO_SUCH_SERVICE;
    response.destroy();
    if (isUnrouted) return `${service}: the router has no route to it`;
    const hasFailed = isHealthCheck ? status >= 400 : GATEWAY_ERRORS.includes(status);
    return hasFailed ? `${service}: ${path} returned HTTP ${status}` : undefined;
  } catch (error) {
    signal.throwIfAborted();
    return `${service}: ${reasonOf(error)}`;
  }
}

async function firstChunkOf(response: IncomingMessage): Promise<string> {
  for await (const chunk of response) return String(chunk);
  return '';
}
