/** Services that have the name of a kind of machine, such as `worker` or `router`. */
import { isMachineName } from '../../discovery/names.ts';
import { InvalidInput } from '../../errors.ts';
import type { ServiceSpec } from './service.ts';

/** One warning for each of these services that has a machine's name. */
export const machineNameWarnings = (services: readonly string[]): string[] =>
  services
    .filter(isMachineName)
    .map(
      (name) =>
        `service "${name}" does not get the DNS name ${name}.zone.local, which is reserved for machines: rename the service`,
    );

/** @throws {InvalidInput} if the service would get a certificate with which it could impersonate machines */
export function assertNoMachineImpersonation(service: string, spec: ServiceSpec): void {
  if (!isMachineName(service) || spec.service_credentials.length === 0) return;
  const expected = `another service name, or no "service_credentials": the DNS name ${service}.zone.local is reserved for machines`;
  throw new InvalidInput(`service "${service}"`, [{ path: service, value: service, expected }]);
}
