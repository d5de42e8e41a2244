import type { IngressState } from './state.ts';
import type { IngressRoute } from '../../domain/discovery/ingress-table.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';
import { testConnection } from '../../connections/tcp.ts';

const TIMEOUT_MS = 2_000;
const MAX_PROBED = 5;

/** Connects to a backend as the routers do. Returns `undefined` if one of its endpoints accepts the connection. */
export async function whyBackendIsDown(
  { table, endpointsOf }: IngressState,
  { backend: id = '' }: IngressRoute,
): Promise<string | undefined> {
  const backend = table.backends.get(id);
  if (backend === undefined) return 'it is not served';
  const endpoints = endpointsOf(backend).slice(0, MAX_PROBED);
  if (endpoints.length === 0)
    return backend.problem ?? `Service "${backend.service}" has no ready pod for port ${backend.port}`;
  try {
    const test = { timeoutMs: TIMEOUT_MS, usesTls: backend.policy.tls === true };
    await Promise.any(endpoints.map((address) => testConnection(splitHostPort(address), test)));
    return undefined;
  } catch (error) {
    const { code } = (error as AggregateError).errors[0] as NodeJS.ErrnoException;
    const why = code ?? 'no answer, as under a NetworkPolicy that does not admit the borders';
    return `the border cannot connect to ${endpoints[0]} of Service "${backend.service}": ${why}`;
  }
}
