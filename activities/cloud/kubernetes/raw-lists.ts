/** Reads large lists. The generated client takes several times as long to convert a page as to parse it. */
import { ApiException, type KubernetesListObject, type KubernetesObject } from '@kubernetes/client-node';
import { allPages } from '../../../connections/pagination.ts';
import { apiServerConnectionPool, type KubernetesAccess } from './client.ts';

const PAGE_SIZE = 250;

/**
 * Summarizes each page before it reads the next. Only the timestamps in `metadata` are dates, and the others stay strings.
 *
 * @param path a collection, with an optional query
 */
export function listRawAs<T extends KubernetesObject, R>(
  access: KubernetesAccess,
  path: string,
  signal: AbortSignal,
  summarize: (item: T) => R[],
): Promise<R[]> {
  const url = new URL(path, access.server);
  url.searchParams.set('limit', String(PAGE_SIZE));
  return allPages(async (marker) => {
    if (marker) url.searchParams.set('continue', marker);
    const request = { method: 'GET', origin: url.origin, path: url.pathname + url.search, signal } as const;
    const { statusCode, headers, body } = await apiServerConnectionPool(access).request(request);
    const text = await body.text();
    if (statusCode !== 200) throw new ApiException(statusCode, text, text, headers as Record<string, string>);
    const { items, metadata } = JSON.parse(text) as KubernetesListObject<T> & {
      metadata: { continue?: string };
    };
    return { items: items.map(withDates).flatMap(summarize), next: metadata.continue || undefined };
  });
}

function withDates<T extends KubernetesObject>(item: T): T {
  const { metadata = {} } = item;
  for (const field of ['creationTimestamp', 'deletionTimestamp'] as const)
    if (metadata[field]) metadata[field] = new Date(metadata[field]);
  return item;
}

export const UNFINISHED_PODS = '/api/v1/pods?fieldSelector=status.phase!=Succeeded,status.phase!=Failed';
