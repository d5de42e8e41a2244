import { InvalidInput } from '../../errors.ts';
import { SERVICES_NAMESPACE } from '../kubernetes/objects.ts';
import type { ServiceSpec } from './service.ts';

/** A user who may run pods in a system namespace could make themselves a cluster admin. */
export const systemNamespaceProblem = (namespace: string): string | undefined =>
  /^kube-(system|public|node-lease)$/.test(namespace)
    ? 'an application\'s namespace; install cluster add-ons with "resources" in the zone file'
    : undefined;

/** @throws {InvalidInput} for a system namespace, or if a running service would move to another */
export function assertUsableNamespace(
  service: string,
  spec: ServiceSpec,
  specified: ServiceSpec = spec,
): void {
  const value = spec.from?.namespace ?? SERVICES_NAMESPACE;
  const current = specified.from?.namespace ?? SERVICES_NAMESPACE;
  const moved = `"${current}", where it runs. To move it, give the service another name, or remove it first`;
  const expected = value === current ? systemNamespaceProblem(value) : moved;
  if (expected !== undefined)
    throw new InvalidInput(`service "${service}"`, [{ path: 'namespace', value, expected }]);
}
