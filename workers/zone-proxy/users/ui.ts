/**
 * Fetches pages and data of the Temporal UI for a user. The UI's server has full access to Temporal, so it gets only GET
 * requests. `zonewright temporal ui` turns the UI's other requests into gRPC calls, which are checked as usual.
 */
import { status } from '@grpc/grpc-js';
import type { ContextFile } from '../../../domain/context.ts';
import { withoutCredentials } from '../../../domain/text/url-credentials.ts';
import { isLoopbackAddress } from '../../../domain/network/host-port.ts';
import type { UiPage } from '../../../domain/users/protocol.ts';
import { QUERY_WORKFLOW_ID_PREFIX } from '../../../domain/users/query-workflows.ts';
import { Refusal } from './refusal.ts';
import type { UserCall } from './user-call.ts';

/** Longer than a long poll for new history events. */
const TIMEOUT_MS = 70_000;

const PASSED_HEADERS = ['cache-control', 'content-security-policy', 'content-type', 'x-content-type-options'];

const CLUSTER_DATA = /^\/api\/v1\/(settings|cluster-info|system-info|namespaces)$/;
/** The query parameters that could select another namespace or workflow than the path does. */
const OVERRIDING_PARAMETER = /^id$|namespace|workflow_?id/i;

export async function fetchUiPage(
  { ui, embedded }: ContextFile['temporal'],
  path: string,
  { rights, namespace }: UserCall,
): Promise<UiPage> {
  if (rights.isConfined) throw new Refusal(rights.denial('use the Temporal UI, which shows every operation'));
  if (ui === undefined || !isLoopbackAddress(new URL(ui).host))
    throw new Refusal(
      embedded
        ? 'it runs no Temporal UI; set "temporal.ui" in its context to a loopback URL such as "http://localhost:8233"'
        : `it runs no Temporal UI; open ${ui === undefined ? 'the UI of its Temporal cluster or of Temporal Cloud' : withoutCredentials(ui)}`,
      status.FAILED_PRECONDITION,
    );
  const url = URL.parse(path, ui);
  if (url?.origin !== new URL(ui).origin || !isAllowedUiUrl(url, namespace))
    throw new Refusal(`users cannot read "${path}"`);
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const response = await fetch(url, { redirect: 'manual', signal }).catch(() => {
    throw new Refusal(`its Temporal UI at "${url.origin}" does not answer`, status.FAILED_PRECONDITION);
  });
  return {
    status: response.status,
    headers: Object.fromEntries([...response.headers].filter(([name]) => PASSED_HEADERS.includes(name))),
    body: Buffer.from(await response.arrayBuffer()).toString('base64'),
  };
}

export function isAllowedUiUrl({ pathname, searchParams }: URL, namespace: string): boolean {
  // Colons occur in the ids of scheduled operations. Any other escape could hide part of the path from these checks.
  const path = pathname.replaceAll(/%(25)?3A/gi, ':');
  if (/%|\/\//.test(path)) return false;
  if (!path.startsWith('/api/')) return true;
  if (path.includes(`/workflows/${QUERY_WORKFLOW_ID_PREFIX}`)) return false;
  if ([...searchParams.keys()].some((name) => OVERRIDING_PARAMETER.test(name))) return false;
  return CLUSTER_DATA.test(path) || `${path}/`.startsWith(`/api/v1/namespaces/${namespace}/`);
}
