import { canonicalJson, sha256Hex } from '../../hash.ts';
import { InvalidInput } from '../../errors.ts';
import type { Container, Health } from '../spec/attributes.ts';
import type { Credential } from '../spec/credentials.ts';
import { expandedSequences } from '../spec/expansion.ts';
import { allSecrets } from '../spec/oauth2.ts';
import { quantityValue } from '../spec/quantities.ts';
import type { Secret } from '../spec/secrets.ts';
import type { ServiceSpec } from '../spec/service.ts';
import { placeOf, unitPort } from './unit.ts';
import { argumentsOf, referenceNotes } from '../spec/values.ts';

/** `/definitions/<service>` in the discovery etcd: what is to be known of a service beside its instances. */
export interface ServiceDefinition {
  readonly scheme: 'http' | 'https' | 'tcp';
  /** Port of the border, of TCP services that are published. */
  readonly hostPort?: number | undefined;
  /** Port of workers that leads to it. */
  readonly workerPort?: number | undefined;
  /** `<name>.<domain>`; none where it is not published. */
  readonly publicNames: readonly string[];
  /** Only for people who are signed in. */
  readonly signIn?: true | undefined;
  readonly port: number;
  /** Ports by the names of its containers. */
  readonly containers?: Readonly<Record<string, number>> | undefined;
  /** How long connections may take to end at an instance that routers no longer know. */
  readonly drainSeconds: number;
  /** Whether it is a user of the discovery etcd. */
  readonly coordination?: true | undefined;
  /** Where Prometheus asks each instance. */
  readonly metrics?: ServiceSpec['monitoring_endpoints'] | undefined;
}

/** How an instance is asked whether it is well. */
export interface HealthCheck {
  readonly type: 'http' | 'tcp';
  /** Asked by HTTPS. */
  readonly secure?: true;
  readonly port: number;
  readonly path: string;
  readonly intervalSeconds: number;
  readonly timeoutSeconds: number;
  readonly failures: number;
}

/** What of a service's specification an instance is made of. Two instances of one shape are of one version. */
export interface ServiceShape {
  readonly containers: readonly Pick<
    Container,
    'name' | 'image' | 'user' | 'volumes' | 'environment' | 'resources'
  >[];
  readonly args: Readonly<Record<string, readonly string[]>>;
  readonly ports: Readonly<Record<string, number>>;
  /** Container whose port is announced. */
  readonly serving: string;
  readonly port: number;
  readonly health: HealthCheck;
  /** Its container only keeps the place of a unit of the machine. */
  readonly unit?: true;
  /** Its pods have every `$` in arguments and variables doubled, because the kubelet would change some of them. */
  readonly escaped?: true;
  /** No two on one node. */
  readonly onePerNode?: true;
  /** Absent where it has none. */
  readonly credentials?: readonly Credential[];
  readonly secrets?: readonly Secret[];
}

/** @throws {InvalidInput} for one that listens nowhere, which no file may have */
export function shapeOf(spec: ServiceSpec): ServiceShape {
  const port = spec.containers.length === 0 ? unitPort(spec) : undefined;
  const containers = port === undefined ? spec.containers : [placeOf(port)];
  const secrets = allSecrets(spec);
  const published = spec.public_endpoints.find(({ scheme }) => scheme !== undefined);
  const serving = containers.find(({ port }) =>
    published === undefined ? port !== undefined : port === published.port,
  );
  if (serving?.port === undefined)
    throw new InvalidInput('a service', [
      { path: 'containers', value: spec.containers, expected: 'one with the port that it listens on' },
    ]);
  return {
    containers: containers.map(({ name, image, user, volumes, environment, resources }) => ({
      name,
      image,
      user,
      volumes: withoutDefaultMode(volumes),
      ...(environment === undefined ? {} : { environment }),
      ...(resources === undefined ? {} : { resources }),
    })),
    args: Object.fromEntries(
      containers.flatMap((one) => (one.args === undefined ? [] : [[one.name, argumentsOf(one)]])),
    ),
    ports: Object.fromEntries(
      containers.flatMap(({ name, port }) => (port === undefined ? [] : [[name, port]])),
    ),
    serving: serving.name,
    port: serving.port,
    health: healthOf(spec.health, serving.port, published?.scheme === 'https'),
    ...(port === undefined ? {} : { unit: true }),
    ...(containers.some(needsEscaping) ? { escaped: true } : {}),
    ...(spec.one_per_node ? { onePerNode: true } : {}),
    ...(spec.service_credentials.length === 0 ? {} : { credentials: spec.service_credentials }),
    ...(secrets.length === 0 ? {} : { secrets }),
  };
}

const needsEscaping = (container: Container): boolean =>
  expandedSequences(argumentsOf(container), container.environment).length > 0;

/** `/data:ro` and `/data` are one version, and not the one that 0.2.0 mounted at a folder called `/data:ro`. */
const withoutDefaultMode = (volumes: Container['volumes']): Container['volumes'] =>
  Object.fromEntries(Object.entries(volumes).map(([source, target]) => [source, target.replace(/:ro$/, '')]));

const healthOf = (given: Health | undefined, port: number, secure: boolean): HealthCheck => ({
  type: given?.type ?? (given?.path === undefined ? 'tcp' : 'http'),
  ...(secure && (given?.port ?? port) === port ? { secure } : {}),
  port: given?.port ?? port,
  path: given?.path ?? '/',
  intervalSeconds: given?.interval_seconds ?? 2,
  timeoutSeconds: given?.timeout_seconds ?? 2,
  failures: given?.failures ?? 3,
});

/** Twelve hexadecimal digits: changes exactly when instances must be replaced. */
export const versionOf = (shape: ServiceShape): string => sha256Hex(canonicalJson(shape)).slice(0, 12);

/** Port of workers that leads to a service. */
export const workerPortIn = ({ containers }: ServiceSpec): number | undefined =>
  containers.find(({ host_port: port }) => port !== undefined)?.host_port;

export function definitionOf(
  spec: ServiceSpec,
  { port, ports: containers, unit, credentials = [] }: ServiceShape,
): ServiceDefinition {
  const { public_endpoints: all, drain_seconds: drainSeconds } = spec;
  const published = all.filter(({ scheme }) => scheme !== undefined);
  const workerPort = workerPortIn(spec);
  const scheme = published[0]?.scheme ?? 'tcp';
  return {
    scheme,
    ...(scheme === 'tcp' && published.length > 0 ? { hostPort: port } : {}),
    ...(workerPort === undefined ? {} : { workerPort }),
    publicNames: published.map(({ name }) => name),
    ...(published[0]?.enable_sso_proxy ? { signIn: true } : {}),
    port,
    ...(unit ? {} : { containers }),
    drainSeconds,
    ...(credentials.some(({ coordination }) => coordination) ? { coordination: true } : {}),
    ...(spec.monitoring_endpoints.length === 0 ? {} : { metrics: spec.monitoring_endpoints }),
  };
}

/** What is written in a service's specification and does nothing yet: one sentence each. */
export function withoutHandler(name: string, spec: ServiceSpec): string[] {
  const said: string[] = [];
  const say = (is: boolean, what: string) => is && said.push(`${name}: ${what}`);
  say(
    spec.public_endpoints.some(({ type }) => type !== undefined),
    'type of public_endpoints changes nothing: routers always follow the instances',
  );
  for (const { name: endpoint, scheme } of spec.public_endpoints)
    say(
      scheme === undefined,
      `public endpoint "${endpoint}" is https, by default or as it says, and is not published: the zone's file has no "https"; "scheme: http" publishes it in clear`,
    );
  for (const { image } of spec.containers)
    say(
      !/[@:][^/]*$/.test(image),
      `image "${image}" has neither tag nor digest: nodes may run different ones`,
    );
  for (const { resources: { memory } = {} } of spec.containers)
    say(
      memory !== undefined && quantityValue(memory) < 2 ** 20,
      `memory "${memory}" is less than 1Mi, in which no container starts: a number without a suffix is bytes`,
    );
  for (const note of referenceNotes(spec)) say(true, note);
  return said;
}
