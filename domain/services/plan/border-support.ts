/**
 * What the worker on a zone's border can do, in the words of `services.yml`. It is of the border's image, which may be older than
 * who plans: what it does not know it would leave out and report as done, or never take up.
 */
import { z } from 'zod';
import { InvalidInput } from '../../errors.ts';
import { serviceSchema, type ServiceSpec } from '../spec/service.ts';

/** What each border knows, also one that says nothing of this: it is from before they did. Nothing is ever added here. */
const ALWAYS = new Set(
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
  /** Of what is refused whatever its value. */
  readonly not?: object;
}

/** `strategy.surge`; lists count as one of their items. */
function pathsIn({ properties = {}, items, anyOf = [] }: Schema, at: readonly string[] = []): string[] {
  const own = Object.entries(properties).flatMap(([name, one]) => {
    const path = [...at, name];
    const within = one.not === undefined ? pathsIn(one, path) : [];
    return one.not !== undefined || within.length > 0 ? within : [path.join('.')];
  });
  return [...own, ...[items ?? [], anyOf].flat().flatMap((one) => pathsIn(one, at))];
}

/** Attributes that not every border knows, as this version has them: what a border says, and what is looked for in files. */
export function laterAttributes(): readonly string[] {
  const schemaOf = () => z.toJSONSchema(serviceSchema, { io: 'input', unrepresentable: 'any' }) as Schema;
  return (later ??= [...new Set(pathsIn(schemaOf()))].filter((path) => !ALWAYS.has(path)));
}
let later: readonly string[] | undefined;

/** What is given there, with its place; a new attribute has no default, or each service would seem to have it. */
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
 * @param known later attributes that the border says it knows; `undefined` where nobody has asked it yet
 * @throws {InvalidInput} naming what the zone would not do
 */
export function mustBeKnown(
  zone: string,
  service: string,
  spec: ServiceSpec,
  known: readonly string[] | undefined,
): void {
  if (known === undefined) return;
  const expected = `nothing: the border of ${zone} has an earlier image, which does not know this. Leave it out, or give the borders a new image with "zonewright migrate ${zone}"`;
  const issues = laterAttributes()
    .filter((path) => !known.includes(path))
    .flatMap((path) => givenAt(spec, path.split('.'), service))
    .map((one) => ({ ...one, expected }));
  if (issues.length > 0) throw new InvalidInput(`services in ${zone}`, issues);
}
