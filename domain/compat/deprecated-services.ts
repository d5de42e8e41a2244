/** What 0.1.0 allowed in `services.yml`. It is still accepted; `docs/reference/deprecations.md` lists it. */
import { isMachineName } from '../discovery/names.ts';
import { InvalidInput } from '../errors.ts';
import { serviceSchema, type ServiceSpec } from '../services/spec/service.ts';
import { unitPort } from '../services/kubernetes/unit.ts';
import { refusedDockerOptionNotes, translateDockerOptions } from '../services/spec/docker-options.ts';

/** True for a valid service with neither containers nor a port, which describes nothing that could run. */
function isIdle(service: unknown): boolean {
  const { data: spec } = serviceSchema.safeParse(service);
  return spec !== undefined && !spec.from && spec.containers.length === 0 && unitPort(spec) === undefined;
}

const entriesOf = (services: unknown): [string, unknown][] =>
  typeof services === 'object' && services !== null && !Array.isArray(services)
    ? Object.entries(services)
    : [];

/** Leaves out the services that have neither containers nor a port, as 0.1.0 did. Takes unparsed services. */
export function withoutUnrunnableServices(services: unknown): unknown {
  const all = entriesOf(services);
  const kept = all.filter(([, service]) => !isIdle(service));
  return kept.length === all.length ? services : Object.fromEntries(kept);
}

/** One note for each deprecated spelling in unparsed services. */
export function servicesDeprecationNotes(services: unknown): string[] {
  return entriesOf(services).flatMap(([name, service]) => {
    if (isIdle(service))
      return [`service "${name}" has neither containers nor a port, and is ignored: remove it`];
    const spec = isFirstReleaseService(service) ? serviceSchema.safeParse(service).data : undefined;
    return [
      ...(spec ? refusedDockerOptionNotes(spec) : []).map((note) => `service "${name}": ${note}`),
      ...(isMachineName(name)
        ? [
            `service "${name}" does not get the DNS name ${name}.zone.local, which is reserved for machines: rename the service`,
          ]
        : []),
    ];
  });
}

const FIRST_RELEASE_KEYS = {
  service: `containers drain_seconds health min_available monitoring_endpoints num_instances public_endpoints
    scheduling_group service_credentials`.split(/\s+/),
  container: ['args', 'docker_options', 'image', 'name', 'port', 'volumes'],
};

/** True if an unparsed service and its containers have only the keys that 0.1.0 knew. */
function isFirstReleaseService(service: unknown): boolean {
  const hasOnly = (keys: readonly string[], value: unknown): boolean =>
    entriesOf(value).every(([key]) => keys.includes(key));
  const { containers } = Object.fromEntries(entriesOf(service));
  return (
    hasOnly(FIRST_RELEASE_KEYS.service, service) &&
    [containers].flat().every((container) => hasOnly(FIRST_RELEASE_KEYS.container, container))
  );
}

/**
 * Checks that all `docker_options` of unparsed services can be translated. 0.1.0 accepted and ignored any option, and
 * 0.2.0 accepted none, so only a service that could have been written for 0.1.0 gets a note instead. Text that is no
 * option of Docker is always an error.
 *
 * @throws {InvalidInput} naming each option that is refused, with the reason
 */
export function assertDockerOptionsTranslate(services: unknown, file: string): void {
  const issues = entriesOf(services).flatMap(([name, service]) => {
    const spec = serviceSchema.safeParse(service).data;
    const isLenient = isFirstReleaseService(service);
    const refused = (spec ? translateDockerOptions(spec).refused : []).filter(
      ({ isDockerOption }) => !(isLenient && isDockerOption),
    );
    return refused.map(({ container, option, reason }) => ({
      path: `${name}.containers[${container}].docker_options`,
      value: option,
      expected: reason.startsWith('expected ')
        ? reason.slice('expected '.length)
        : `options without this one: ${reason}`,
    }));
  });
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

/** A feature flag that a border reports if its DNS server never resolves a machine name to a service of that name. */
export const MACHINE_NAMES_RESERVED = 'machine-names-reserved';

/**
 * Checks that a service with a machine's name, such as `worker` or `router`, cannot impersonate those machines in DNS
 * or with a certificate.
 *
 * @param known the features that the border reports; `undefined` if it has not been queried yet
 * @throws {InvalidInput} if the service could impersonate them
 */
export function assertNoMachineImpersonation(
  service: string,
  spec: ServiceSpec,
  known: readonly string[] | undefined,
): void {
  if (!isMachineName(service)) return;
  const refuse = (expected: string): InvalidInput =>
    new InvalidInput(`service "${service}"`, [{ path: service, value: service, expected }]);
  if (spec.service_credentials.length > 0)
    throw refuse(
      `another service name, or no "service_credentials": the DNS name ${service}.zone.local is reserved for machines`,
    );
  if (known !== undefined && !known.includes(MACHINE_NAMES_RESERVED))
    throw refuse(
      `another service name, or a border with a newer image: the current border would resolve ${service}.zone.local to both the service and machines`,
    );
}
