import type { ZonewrightContext } from '../../connections/contexts.ts';
import { secretNamesUsedByMetricGates } from '../../domain/services/state/gate-secrets.ts';
import { resolveSecretVersions } from '../../domain/services/state/secret-versions.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { listSecretVersions } from './store.ts';

/**
 * Pins the services' secrets to their current versions, so that the plan determines which values are deployed.
 *
 * @param where the source of the services for error messages, e.g. their file
 * @throws {InvalidInput} listing each secret that does not exist
 */
export async function withSecretVersions(
  context: ZonewrightContext,
  services: ServicesSpec,
  where: string,
): Promise<ServicesSpec> {
  const specs = Object.values(services);
  const named = [
    ...specs.flatMap(({ secrets = [] }) => secrets.map(({ name }) => name)),
    ...secretNamesUsedByMetricGates(specs),
  ];
  if (named.length === 0) return services;
  return resolveSecretVersions(services, await listSecretVersions(context, [...new Set(named)]), where);
}
