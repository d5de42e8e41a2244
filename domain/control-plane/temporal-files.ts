import type { ContextFile } from '../context.ts';

type Temporal = ContextFile['temporal'];

/** Replaces the path of each file that `temporal` names: the CA, the client certificate, its key, and the API key. */
export function mapTemporalFiles(
  temporal: Temporal,
  replace: (path: string, key: string) => string,
): Temporal {
  const mapped = structuredClone(temporal);
  const { tls, apiKeyFile } = mapped;
  if (apiKeyFile !== undefined) mapped.apiKeyFile = replace(apiKeyFile, 'apiKeyFile');
  for (const key of ['caFile', 'certFile', 'keyFile'] as const)
    if (tls?.[key] !== undefined) tls[key] = replace(tls[key], key);
  return mapped;
}
