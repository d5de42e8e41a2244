import {
  findClaimConflicts,
  withoutConflictingClaims,
  type ClaimedHostNamesAndPorts,
} from '../../discovery/claims.ts';
import { parseMountTarget } from './attributes.ts';
import { CREDENTIALS_MOUNT_PATH, EXTRA_SAN_PATTERN, credentialCertificateKinds } from './credentials.ts';
import { serviceAndOAuth2Secrets, clientSecrets, type OAuth2Client } from './oauth2.ts';
import { SECRETS_MOUNT_PATH, type Secret } from './secrets.ts';
import type { ServiceSpec } from './service.ts';
import { metricGateUrlProblem } from './strategy.ts';
import { unitPort } from '../kubernetes/unit.ts';
import { findInvalidContainerValues } from './values.ts';

type Services = Readonly<Record<string, ServiceSpec>>;

export interface CrossFieldError {
  readonly path: readonly (string | number)[];
  /** What a valid value looks like. */
  readonly message: string;
}

/** Checks the rules between fields and between services. Each field must already be valid by itself. */
export function crossFieldErrors(services: Services): CrossFieldError[] {
  return [
    ...Object.entries(services).flatMap(([name, spec]) =>
      withinService(spec).map(({ path, message }) => ({ path: [name, ...path], message })),
    ),
    ...claimConflictErrors(services),
  ];
}

const withinService = (spec: ServiceSpec): CrossFieldError[] => [
  ...duplicateErrors(spec, (one) => one.name, 'name', 'a name that no other container of the service has'),
  ...duplicateErrors(
    spec,
    (one) => one.port,
    'port',
    'a port that no other container has: the containers of a service share an IP address',
  ),
  ...findInvalidContainerValues(spec),
  ...mountPointErrors(spec),
  ...endpoints(spec),
  ...defaultServiceErrors(spec),
  ...(spec.from ? deploymentErrors(spec) : [...portErrors(spec), ...httpsErrors(spec)]),
  ...credentials(spec),
  ...secretErrors(spec),
  ...gateAddress(spec),
  ...(typeof spec.num_instances === 'number' &&
  typeof spec.min_available === 'number' &&
  spec.min_available > spec.num_instances
    ? [{ path: ['min_available'], message: `at most num_instances, ${spec.num_instances}` }]
    : []),
  ...(spec.health?.type === 'tcp' && spec.health.path !== undefined
    ? [{ path: ['health', 'path'], message: 'no value: a check of type tcp has no path' }]
    : []),
];

/** The keys that describe pods, and what takes their place in manifests. */
const IN_MANIFESTS = {
  containers: 'the pod template',
  health: 'a readiness probe',
  scheduling_group: 'a node selector',
  one_per_node: 'pod anti-affinity',
  min_available: 'a PodDisruptionBudget',
  secrets: 'a Secret',
  service_credentials: 'a Secret',
  oauth2_clients: 'a Secret',
} as const;

/** The keys that need the pods of a Deployment. */
const keysForDeployments = ({ strategy, ...spec }: ServiceSpec): string[][] => [
  ...(['public_endpoints', 'monitoring_endpoints', 'router'] as const).flatMap((key) =>
    [spec[key] ?? []].flat().length > 0 ? [[key]] : [],
  ),
  ...Object.keys(strategy ?? {})
    .filter((key) => !['soak_seconds', 'on_failure', 'post_upgrade_hooks'].includes(key))
    .map((key) => ['strategy', key]),
];

const deploymentErrors = (spec: ServiceSpec): CrossFieldError[] => [
  ...(spec.from?.hasNoDeployment ? keysForDeployments(spec) : []).map((path) => ({
    path,
    message: 'no value: the manifests have no Deployment',
  })),
  ...Object.entries(IN_MANIFESTS)
    .filter(([key]) => [spec[key as keyof typeof IN_MANIFESTS] ?? []].flat().length > 0)
    .map(([key, instead]) => ({
      path: [key],
      message: `no value beside "from": use ${instead} in the manifests`,
    })),
  ...spec.public_endpoints.flatMap(({ scheme = 'https' }, at) =>
    scheme === 'https'
      ? {
          path: ['public_endpoints', at, 'scheme'],
          message: '"http", "grpc" or "tcp": pods from manifests have no certificate that the routers trust',
        }
      : [],
  ),
];

function defaultServiceErrors({ router, public_endpoints: all }: ServiceSpec): CrossFieldError[] {
  const isOpen = all.length > 0 && all.every((one) => one.scheme !== 'tcp' && !one.enable_sso_proxy);
  const message = 'no value: the default service needs a public HTTP endpoint without sign-in';
  return router?.default && !isOpen ? [{ path: ['router', 'default'], message }] : [];
}

function gateAddress({ strategy }: ServiceSpec): CrossFieldError[] {
  const message = metricGateUrlProblem(strategy?.gate);
  return message === undefined ? [] : [{ path: ['strategy', 'gate', 'prometheus'], message }];
}

function duplicateErrors(
  { containers }: ServiceSpec,
  valueOf: (one: ServiceSpec['containers'][number]) => string | number | undefined,
  field: string,
  message: string,
): CrossFieldError[] {
  const first = (value: unknown) => containers.findIndex((one) => valueOf(one) === value);
  return containers.flatMap((one, at) =>
    valueOf(one) !== undefined && first(valueOf(one)) < at
      ? [{ path: ['containers', at, field], message }]
      : [],
  );
}

const mountPointErrors = ({ containers }: ServiceSpec): CrossFieldError[] =>
  containers.flatMap(({ volumes }, at) => {
    const all = Object.values(volumes).map((target) => parseMountTarget(target).mountPath);
    const twice = Object.keys(volumes).find(
      (_, place) => all.indexOf(all[place]!) !== all.lastIndexOf(all[place]!),
    );
    const message = 'another path: two volumes cannot have the same mount point';
    return twice ? [{ path: ['containers', at, 'volumes', twice], message }] : [];
  });

/** Checks that all public endpoints of a service have the same port and scheme, because it has one routing entry. */
function endpoints({ public_endpoints: all }: ServiceSpec): CrossFieldError[] {
  const published = all.filter(({ scheme }) => scheme !== undefined);
  const [first] = published;
  if (!first) return [];
  return all.flatMap((one, at) => {
    if (one.scheme === undefined) return [];
    const path = ['public_endpoints', at] as const;
    if (one.port !== first.port)
      return [
        {
          path: [...path, 'port'],
          message: `${first.port}, as in the first endpoint: a service has one port`,
        },
      ];
    if (one.scheme !== first.scheme)
      return [{ path: [...path, 'scheme'], message: `"${first.scheme}", as in the first endpoint` }];
    if (one.enable_sso_proxy && one.scheme === 'tcp')
      return [
        { path: [...path, 'enable_sso_proxy'], message: 'no value: sign-in does not work with scheme tcp' },
      ];
    // All names reach the same instances, so one open endpoint would bypass sign-in.
    if ((one.enable_sso_proxy ?? false) !== (first.enable_sso_proxy ?? false))
      return [{ path: [...path, 'enable_sso_proxy'], message: 'the same for all endpoints of a service' }];
    return [];
  });
}

function portErrors(spec: ServiceSpec): CrossFieldError[] {
  const { containers, public_endpoints: all, health } = spec;
  if (containers.length === 0) return unitPortErrors(spec);
  const ports = containers.flatMap(({ port }) => (port === undefined ? [] : [port]));
  if (ports.length === 0)
    return [
      {
        path: ['containers', 0, 'port'],
        message:
          'the port that the container listens on: HAProxy routers need it to reach the service instances',
      },
    ];
  const known = ports.join(' or ');
  const at = all.findIndex(({ scheme, port }) => scheme !== undefined && !ports.includes(port));
  if (at >= 0)
    return [{ path: ['public_endpoints', at, 'port'], message: `a port of its containers: ${known}` }];
  if (health?.port !== undefined && !ports.includes(health.port))
    return [{ path: ['health', 'port'], message: `a port of its containers: ${known}` }];
  const served = all.find(({ scheme }) => scheme !== undefined)?.port ?? ports[0];
  const other = containers.findIndex((one) => one.host_port !== undefined && one.port !== served);
  const routed = `no value: only the container with the routed port ${served} can have a host_port`;
  return other < 0 ? [] : [{ path: ['containers', other, 'host_port'], message: routed }];
}

function unitPortErrors(spec: ServiceSpec): CrossFieldError[] {
  const port = unitPort(spec);
  if (port === undefined)
    return [
      {
        path: ['public_endpoints'],
        message: 'an endpoint with the port of the systemd unit, or "containers"',
      },
    ];
  const isAskedElsewhere = spec.health?.port !== undefined && spec.health.port !== port;
  return isAskedElsewhere
    ? [{ path: ['health', 'port'], message: `the port of its systemd unit: ${port}` }]
    : [];
}

/** Reports https endpoints of a service that has no server certificate, which routers need in order to verify it. */
const httpsErrors = ({ public_endpoints: all, service_credentials: own }: ServiceSpec): CrossFieldError[] =>
  own.some((one) => credentialCertificateKinds(one).includes('server'))
    ? []
    : all.flatMap(({ scheme }, at) =>
        scheme === 'https' ? [{ path: ['public_endpoints', at, 'scheme'], message: ENCRYPTED }] : [],
      );
const ENCRYPTED =
  '"http", or "service_credentials" with a server certificate: HAProxy routers use that certificate to verify the service';

const HOST_NAME = 'a host name without "zone.local", which is added automatically, e.g. "api" or "*.web"';

const credentials = ({ service_credentials: all, containers }: ServiceSpec): CrossFieldError[] => [
  ...all.flatMap((credential, at) => {
    const { name, extra_san } = credential;
    const path = ['service_credentials', at] as const;
    const isTaken = all.findIndex((one) => one.name === name) < at;
    return [
      ...(isTaken
        ? [{ path: [...path, 'name'], message: 'a name that no other credential of the service has' }]
        : []),
      ...(credentialCertificateKinds(credential).length > 0
        ? []
        : [{ path: [...path, 'enable_server'], message: 'true if enable_client is false' }]),
      ...extra_san.flatMap((extra, place) =>
        EXTRA_SAN_PATTERN.test(extra) ? [] : [{ path: [...path, 'extra_san', place], message: HOST_NAME }],
      ),
    ];
  }),
  ...containers.flatMap(({ volumes }, at) =>
    Object.entries(volumes)
      .filter(([, target]) => all.length > 0 && hidesCredentials(parseMountTarget(target).mountPath))
      .map(([source]) => ({
        path: ['containers', at, 'volumes', source],
        message: `another path: the service's credentials are mounted at ${CREDENTIALS_MOUNT_PATH}`,
      })),
  ),
];

const hidesCredentials = (target: string): boolean =>
  `${target}/`.startsWith(`${CREDENTIALS_MOUNT_PATH}/`) || CREDENTIALS_MOUNT_PATH.startsWith(`${target}/`);

const NO_PATH_FOR_UNITS = `no value: systemd units read their secrets from ${SECRETS_MOUNT_PATH}`;

interface SecretsAndVolumes {
  readonly secrets?: readonly Secret[] | undefined;
  readonly oauth2_clients?: readonly OAuth2Client[] | undefined;
  readonly containers: readonly { readonly volumes: Readonly<Record<string, string>> }[];
}

/** Finds duplicate secret names, and secret paths that overlap another mount. */
function secretErrors(spec: SecretsAndVolumes) {
  const { secrets = [], oauth2_clients: clients = [], containers } = spec;
  const names = serviceAndOAuth2Secrets(spec).map(({ name }) => name);
  if (names.length === 0) return [];
  const volumes = containers.flatMap((one, at) =>
    Object.entries(one.volumes).map(([source, target]) => ({
      path: ['containers', at, 'volumes', source],
      target: parseMountTarget(target).mountPath,
    })),
  );
  const places = [...volumes.map(({ target }) => target), CREDENTIALS_MOUNT_PATH, SECRETS_MOUNT_PATH];
  const before = (at: number) => secrets.slice(0, at);
  return [
    ...clients.flatMap((one, at) =>
      clientSecrets(one).some(({ name }) => names.indexOf(name) !== names.lastIndexOf(name))
        ? [
            {
              path: ['oauth2_clients', at, 'name'],
              message: 'a name that no other OAuth 2.0 client or secret has',
            },
          ]
        : [],
    ),
    ...volumes
      .filter(({ target }) => pathsOverlap(target, SECRETS_MOUNT_PATH))
      .map(({ path }) => ({
        path,
        message: `another path: the service's secrets are mounted at ${SECRETS_MOUNT_PATH}`,
      })),
    ...secrets.flatMap(({ name, path = '' }, at) => [
      ...(before(at).some((one) => one.name === name)
        ? [{ path: ['secrets', at], message: 'a name that no other secret of the service has' }]
        : []),
      ...(path !== '' &&
      [...places, ...before(at).flatMap((one) => one.path ?? [])].some((one) => pathsOverlap(path, one))
        ? [{ path: ['secrets', at, 'path'], message: 'another path: something else is mounted there' }]
        : []),
      ...(path !== '' && containers.length === 0
        ? [{ path: ['secrets', at, 'path'], message: NO_PATH_FOR_UNITS }]
        : []),
    ]),
  ];
}

const isWithin = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);
const pathsOverlap = (one: string, other: string): boolean => isWithin(one, other) || isWithin(other, one);

/**
 * Finds names and ports that several services of a file claim. The first wins, but a service always keeps its own name.
 */
export function claimConflictErrors(services: Readonly<Record<string, ServiceSpec>>) {
  const held = new Map<string, ClaimedHostNamesAndPorts>(
    Object.keys(services).map((name) => [name, { publicNames: [] }]),
  );
  // Index the owning service by name or port, because comparing each service with all others takes quadratic time.
  const holders = new Map<string | number, string>();
  return Object.entries(services).flatMap(([service, spec]) => {
    const { public_endpoints: all } = spec;
    const published = all.find(({ scheme }) => scheme === 'tcp');
    // A port that only `docker_options` publish is checked in the plan, which knows whether they are in effect.
    const workerPort = spec.containers.find((one) => one.host_port !== undefined)?.host_port;
    const wanted = { publicNames: all.map(({ name }) => name), hostPort: published?.port, workerPort };
    const rivals = [service, ...claimsOf(wanted)].flatMap((claim) => [
      holders.get(claim) ?? '',
      String(claim),
    ]);
    const lost = findClaimConflicts(service, wanted, pickClaims(held, rivals));
    const kept = withoutConflictingClaims(wanted, lost);
    held.set(service, kept);
    for (const claim of claimsOf(kept)) if (!holders.has(claim)) holders.set(claim, service);
    return lost.map(({ of, value, holder }) => ({
      path: [service, ...(of === 'service' ? [] : claimPath(spec, of, value))],
      message: `a ${of === 'service' || of === 'name' ? 'name' : 'port'} other than ${holder}`,
    }));
  });
}

const claimsOf = ({ publicNames, hostPort, workerPort }: ClaimedHostNamesAndPorts): (string | number)[] =>
  [...publicNames, hostPort, workerPort].filter((claim) => claim !== undefined);

function pickClaims(
  held: ReadonlyMap<string, ClaimedHostNamesAndPorts>,
  names: readonly string[],
): Map<string, ClaimedHostNamesAndPorts> {
  const found = new Map<string, ClaimedHostNamesAndPorts>();
  for (const name of names) {
    const reach = held.get(name);
    if (reach !== undefined) found.set(name, reach);
  }
  return found;
}

function claimPath(
  { public_endpoints: all, containers }: ServiceSpec,
  of: 'name' | 'port' | 'host_port',
  value: unknown,
): readonly (string | number)[] {
  if (of === 'host_port') return ['containers', containers.findIndex((one) => one.host_port === value), of];
  const at = all.findIndex((one) => one[of] === value && (of === 'name' || one.scheme === 'tcp'));
  return ['public_endpoints', at, of];
}
