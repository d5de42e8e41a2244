/** Links to lists of operations in the Temporal UI. */
import type { ContextFile } from '../domain/context.ts';
import { SEARCH_ATTRIBUTES } from '../domain/operations/search-attributes.ts';
import { withoutCredentials } from '../domain/text/url-credentials.ts';

/** The Temporal list filter for operations that are waiting for an answer or are overdue. */
const BLOCKED_OPERATIONS_QUERY = `${SEARCH_ATTRIBUTES.state}="blocked" AND ExecutionStatus="Running"`;

/**
 * The URL of the Temporal UI's list of blocked operations; undefined if no UI is configured.
 *
 * @param fallbackUi used if the context has no `temporal.ui`
 */
export function blockedOperationsLink(
  { temporal }: Pick<ContextFile, 'temporal'>,
  fallbackUi?: string,
): string | undefined {
  const { ui = fallbackUi, namespace } = temporal;
  if (!ui) return undefined;
  const query = encodeURIComponent(BLOCKED_OPERATIONS_QUERY);
  return `${withoutCredentials(ui).replace(/\/$/, '')}/namespaces/${namespace}/workflows?query=${query}`;
}
