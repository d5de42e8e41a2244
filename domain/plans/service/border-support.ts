/**
 * Which attributes of `services.yml` a border's Temporal worker supports. Its image may be older than the planner, and
 * it would silently ignore an attribute that it does not know, or never pick up the activity.
 */
import { z } from 'zod';
import { InvalidInput } from '../../errors.ts';
import { serviceSchema, type ServiceSpec } from '../../services/spec/service.ts';

/** The attributes that every border supports, including those too old to report any. Never add to this list. */
const BASE_ATTRIBUTES = new Set(
  `scheduling_group num_instances drain_seconds min_available
  service_credentials.name service_credentials.enable_client service_credentials.client_cert_mode
  service_credentials.enable_server service_credentials.server_cert_mode service_credentials.extra_san
  secrets.name secrets.path secrets.mode secrets.version
  oauth2_clients.name oauth2_clients.redirect_uris oauth2_clients.grant_types oauth2_clients.scope oauth2_clients.version
  monitoring_endpoints.job_name monitoring_endpoints.type monitoring_endpoints.port monitoring_endpoints.scheme
  public_endpoints.name public_endpoints.type public_endpoints.port public_endpoints.scheme public_endpoints.enable_sso_proxy
  containers.name containers.image containers.port containers.docker_options containers.args containers.environment
  containers.resources.cpu containers.resources.memory containers.user containers.volumes
  health.type health.path health.port health.interval_seconds health.timeout_seconds health.failures
  strategy.batch strategy.canary.instances strategy.canary.pause_seconds strategy.soak_seconds strategy.on_failure`.split(
    /\s+/,
  ),
);

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  /** Set for an attribute that is always refused. */
  readonly not?: object;
}

/** The dotted paths of a schema's attributes, such as `strategy.surge`. List indices are left out. */
function pathsIn({ properties = {}, items, anyOf = [] }: Schema, at: readonly string[] = []): string[] {
  const own = Object.entries(properties).flatMap(([name, one]) => {
    const path = [...at, name];
    const within = one.not === undefined ? pathsIn(one, path) : [];
    return one.not !== undefined || within.length > 0 ? within : [path.join('.')];
  });
  return [...own, ...[items ?? [], anyOf].flat().flatMap((one) => pathsIn(one, at))];
}

/**
 * Returns the `services.yml` attributes that older borders might not support. Each border reports its own list, and
 * planning checks files against it.
 */
export function borderVersionDependentAttributes(): readonly string[] {
  const schemaOf = () => z.toJSONSchema(serviceSchema, { io: 'input', unrepresentable: 'any' }) as Schema;
  return (later ??= [...new Set(pathsIn(schemaOf()))].filter((path) => !BASE_ATTRIBUTES.has(path)));
}
let later: readonly string[] | undefined;

/** The values at an attribute path. A new attribute must have no default, or every service would seem to use it. */
function givenAt(
  value: unknown,
  [name, ...rest]: readonly string[],
  at: string,
): { path: string; value: unknown }[] {
  if (Array.isArray(value))
    return value.flatMap((one, place) => givenAt(one, [name ?? '', ...rest], `${at}[${place}]`));
  if (name === undefined) return value === undefined ? [] : [{ path: at, value }];
  return value instanceof Object
    ? givenAt((value as Readonly<Record<string, unknown>>)[name], rest, `${at}.${name}`)
    : [];
}

/**
 * Checks that the zone's border supports every attribute that a service uses.
 *
 * @param known the newer attributes that the border reports; `undefined` if it has not been queried yet
 * @throws {InvalidInput} naming each attribute that the border does not support
 */
export function assertBorderSupportsService(
  zone: string,
  service: string,
  spec: ServiceSpec,
  known: readonly string[] | undefined,
): void {
  if (known === undefined) return;
  const expected = `no value: the border of ${zone} has an older image, which does not support this. Leave it out, or give the borders a new image with "zonewright migrate ${zone}"`;
  const grpc = givenAt(spec, ['public_endpoints', 'scheme'], service).filter(({ value }) => value === 'grpc');
  const issues = borderVersionDependentAttributes()
    .filter((path) => !known.includes(path))
    .flatMap((path) => givenAt({ ...spec, from: spec.from?.name }, path.split('.'), service))
    .concat(known.includes('router.http2') ? [] : grpc)
    .map((one) => ({ ...one, expected }));
  if (issues.length > 0) throw new InvalidInput(`services in ${zone}`, issues);
}
