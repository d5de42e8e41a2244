import { canonicalJson, sha256Hex } from '../../hash.ts';
import { InvalidInput } from '../../errors.ts';
import type { Container, HealthCheckSpec } from '../spec/attributes.ts';
import type { Credential } from '../spec/credentials.ts';
import {
  refusedDockerOptionNotes,
  translateDockerOptions,
  type TranslatedContainer,
} from '../spec/docker-options.ts';
import { findKubeletVariableExpansions } from '../spec/expansion.ts';
import { serviceAndOAuth2Secrets } from '../spec/oauth2.ts';
import { quantityValue } from '../../quantities.ts';
import type { Secret } from '../spec/secrets.ts';
import type { ServiceSpec } from '../spec/service.ts';
import type { DockerPodSettings } from './docker-settings.ts';
import { systemdServicePauseContainer, unitPort } from './unit.ts';
import { containerArgs, variableReferenceNotes } from '../spec/values.ts';
import type { ProxySettings } from '../../discovery/values.ts';
import type { PodTemplate } from '../spec/deployment.ts';

/** `/definitions/<service>` in the discovery etcd: how a service is routed, apart from its instances. */
export interface ServiceDefinition {
  readonly scheme: 'http' | 'https' | 'tcp';
  /** The port on borders, for a published TCP service. */
  readonly hostPort?: number | undefined;
  /** The port on worker nodes that forwards to the service. */
  readonly workerPort?: number | undefined;
  /** Host names of the form `<name>.<domain>`; empty if the service is not published. */
  readonly publicNames: readonly string[];
  /** If set, routers admit only signed-in users to the service. */
  readonly signIn?: true | undefined;
  readonly proxy?: ProxySettings | undefined;
  readonly port: number;
  /** Ports by container name. */
  readonly containers?: Readonly<Record<string, number>> | undefined;
  /** How long connections to a deregistered instance may take to close. */
  readonly drainSeconds: number;
  /** True if the service has a user in the discovery etcd. */
  readonly coordination?: true | undefined;
  /** The endpoints that Prometheus scrapes on each instance. */
  readonly metrics?: ServiceSpec['monitoring_endpoints'] | undefined;
}

/** The readiness check of an instance. */
export interface HealthCheck {
  /** With `none`, only the pod's own probes count. */
  readonly type: 'http' | 'tcp' | 'none';
  /** The check uses HTTPS. */
  readonly secure?: true;
  readonly port: number;
  readonly path: string;
  readonly intervalSeconds: number;
  readonly timeoutSeconds: number;
  readonly failures: number;
}

/** The parts of a service's specification that determine its pods. The service's version is a hash of them. */
export interface ServicePodSettings {
  readonly containers: readonly Pick<
    TranslatedContainer,
    'name' | 'image' | 'user' | 'volumes' | 'environment' | 'resources' | 'docker'
  >[];
  readonly args: Readonly<Record<string, readonly string[]>>;
  readonly ports: Readonly<Record<string, number>>;
  /** The container whose port is registered for routing. */
  readonly serving: string;
  readonly port: number;
  readonly health: HealthCheck;
  /** Set if the service runs as a systemd unit on the node, and its container is only a placeholder. */
  readonly unit?: true;
  /** Set if every `$` in the pod's arguments and variables is doubled, so that the kubelet does not expand them. */
  readonly escaped?: true;
  /** At most one instance runs on each node. */
  readonly onePerNode?: true;
  /** The TLS credentials to mount into the pods. Absent if the service has none. */
  readonly credentials?: readonly Credential[];
  readonly secrets?: readonly Secret[];
  /** What `docker_options` set for the whole pod. */
  readonly docker?: DockerPodSettings;
  /** Set if routers keep an instance that fails its health check. */
  readonly static?: true;
  /** The user's own pod template, in place of `containers`. */
  readonly template?: PodTemplate;
}

/**
 * Extracts the parts of a service's specification that determine its pods.
 *
 * @throws {InvalidInput} if the service has no port, which file validation also refuses
 */
export function servicePodSettingsOf(spec: ServiceSpec): ServicePodSettings {
  if (spec.from) return podSettingsOfTemplate(spec, spec.from.template);
  const port = spec.containers.length === 0 ? unitPort(spec) : undefined;
  const { containers: translated, pod } = translateDockerOptions(spec);
  const containers: readonly TranslatedContainer[] =
    port === undefined ? translated : [systemdServicePauseContainer(port)];
  const secrets = serviceAndOAuth2Secrets(spec);
  const published = spec.public_endpoints.find(({ scheme }) => scheme !== undefined);
  const serving = containers.find(({ port }) =>
    published === undefined ? port !== undefined : port === published.port,
  );
  if (serving?.port === undefined)
    throw new InvalidInput('a service', [
      { path: 'containers', value: spec.containers, expected: 'a container with a "port"' },
    ]);
  return {
    containers: containers.map(containerSettingsOf),
    args: Object.fromEntries(
      containers.flatMap((one) => (one.args === undefined ? [] : [[one.name, containerArgs(one)]])),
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
    ...(pod === undefined ? {} : { docker: pod }),
    ...(hasStaticEndpoints(spec) ? { static: true } : {}),
  };
}

/** A registration needs a port, so a pod that declares no port is registered with the discard protocol's port. */
const NO_PORT = 9;

function podSettingsOfTemplate(spec: ServiceSpec, template: PodTemplate): ServicePodSettings {
  const published = spec.public_endpoints.find(({ scheme }) => scheme !== undefined);
  const declared = template.spec.containers
    .flatMap(({ ports = [] }) => ports)
    .find(({ protocol = 'TCP' }) => protocol === 'TCP');
  const port = published?.port ?? declared?.containerPort ?? NO_PORT;
  return {
    template,
    containers: [],
    args: {},
    ports: {},
    serving: '',
    port,
    // A NetworkPolicy may keep the border out, which is a fault only if its router needs the pods.
    health: { ...healthOf(undefined, port, false), type: published ? 'tcp' : 'none' },
    ...(hasStaticEndpoints(spec) ? { static: true } : {}),
  };
}

/** The containers of a service, without init containers. A systemd unit has none. */
export const serviceContainersOf = ({
  from,
  containers,
}: ServiceSpec): readonly Pick<Container, 'name' | 'image' | 'port'>[] =>
  from?.members?.flatMap((one) => one.containers ?? []) ??
  from?.template.spec.containers.map(({ name, image, ports }) => ({
    name,
    image,
    port: ports?.[0]?.containerPort,
  })) ??
  containers;

const containerSettingsOf = ({
  name,
  image,
  user,
  volumes,
  environment,
  resources,
  docker,
}: TranslatedContainer) => ({
  name,
  image,
  user,
  volumes: withoutDefaultMode(volumes),
  ...(environment === undefined ? {} : { environment }),
  ...(resources === undefined ? {} : { resources }),
  ...(docker === undefined ? {} : { docker }),
});

/** All names of a service share one list of instances in the routers, so it is static only if all of them say so. */
function hasStaticEndpoints({ public_endpoints: all }: ServiceSpec): boolean {
  const published = all.filter(({ scheme }) => scheme !== undefined);
  return published.length > 0 && published.every(({ type }) => type === 'static');
}

const needsEscaping = (container: Container): boolean =>
  findKubeletVariableExpansions(containerArgs(container), container.environment).length > 0;

/** Strips the default `:ro` suffix from mount targets, so that `/data:ro` and `/data` give the same service version. */
const withoutDefaultMode = (volumes: Container['volumes']): Container['volumes'] =>
  Object.fromEntries(Object.entries(volumes).map(([source, target]) => [source, target.replace(/:ro$/, '')]));

const healthOf = (given: HealthCheckSpec | undefined, port: number, secure: boolean): HealthCheck => ({
  type: given?.type ?? (given?.path === undefined ? 'tcp' : 'http'),
  ...(secure && (given?.port ?? port) === port ? { secure } : {}),
  port: given?.port ?? port,
  path: given?.path ?? '/',
  intervalSeconds: given?.interval_seconds ?? 2,
  timeoutSeconds: given?.timeout_seconds ?? 2,
  failures: given?.failures ?? 3,
});

/** Returns a service's version: a 12-digit hash that changes exactly when its instances must be replaced. */
export const serviceVersionOf = (shape: ServicePodSettings): string =>
  sha256Hex(canonicalJson(shape)).slice(0, 12);

/** The service's `host_port`, which is opened on every worker node. */
export const serviceHostPort = (spec: ServiceSpec): number | undefined =>
  translateDockerOptions(spec).containers.find(({ host_port: port }) => port !== undefined)?.host_port;

export function serviceDefinitionOf(
  spec: ServiceSpec,
  { port, ports: containers, unit, credentials = [] }: ServicePodSettings,
): ServiceDefinition {
  const { public_endpoints: all, drain_seconds: drainSeconds } = spec;
  const published = all.filter(({ scheme }) => scheme !== undefined);
  const workerPort = serviceHostPort(spec);
  const scheme = published[0]?.scheme ?? 'tcp';
  const proxy = proxySettingsOf(spec, scheme);
  return {
    scheme: scheme === 'grpc' ? 'http' : scheme,
    ...(Object.keys(proxy).length === 0 ? {} : { proxy }),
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

function proxySettingsOf({ router = {} }: ServiceSpec, scheme: string): ProxySettings {
  const all: ProxySettings = {
    http2: scheme === 'grpc' || (router.http2 && scheme !== 'tcp') ? true : undefined,
    isDefault: router.default || undefined,
    connectSeconds: router.connect_timeout_seconds,
    responseSeconds: router.response_timeout_seconds,
    idleSeconds: router.idle_timeout_seconds,
    headerKib: router.max_header_kib,
    noReuse: router.reuse_connections === false || undefined,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

/** Notes about attributes that have no effect or a surprising one. */
export function serviceSpecWarnings(name: string, spec: ServiceSpec): string[] {
  const notes: string[] = [];
  const noteIf = (is: boolean, what: string) => is && notes.push(`${name}: ${what}`);
  for (const { name: endpoint, scheme } of spec.public_endpoints)
    noteIf(
      scheme === undefined,
      `public endpoint "${endpoint}" is not published: its scheme is https (the default), but the zone file has no "https"; set "scheme: http" to publish it without TLS`,
    );
  for (const { image } of serviceContainersOf(spec))
    noteIf(
      !/[@:][^/]*$/.test(image),
      `image "${image}" has neither tag nor digest, so nodes may run different versions of it`,
    );
  for (const { resources: { memory } = {} } of spec.containers)
    noteIf(
      memory !== undefined && quantityValue(memory) < 2 ** 20,
      `memory "${memory}" is less than 1Mi, too little to start a container; a number without a suffix means bytes`,
    );
  for (const note of variableReferenceNotes(spec)) noteIf(true, note);
  for (const note of templateNotes(spec)) noteIf(true, note);
  for (const note of refusedDockerOptionNotes(spec)) noteIf(true, note);
  noteIf(
    !hasStaticEndpoints(spec) &&
      spec.public_endpoints.some(({ type, scheme }) => type === 'static' && scheme !== undefined),
    '"type: static" has no effect unless all public endpoints of the service have it',
  );
  return notes;
}

function templateNotes({ from, public_endpoints: endpoints }: ServiceSpec): string[] {
  if (from === undefined) return [];
  const { containers } = from.template.spec;
  const getsTraffic = endpoints.length > 0 || from.objects.some(({ role }) => role === 'service');
  const isProbed = containers.some((one) => one['readinessProbe'] ?? one['startupProbe']);
  return getsTraffic && !isProbed ? ['without a readiness probe, a pod gets requests before it listens'] : [];
}
