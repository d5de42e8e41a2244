import {
  INSTANCE_NUMBER_LABEL,
  SERVING_PORT_NAME,
  SERVICE_LABEL,
  SERVING_READINESS_GATE,
  STATIC_ROUTING_LABEL,
} from '../../discovery/values.ts';
import type { Placement } from '../../resources/service-placement.ts';
import { podSchedulingFields } from './scheduling.ts';
import { parseMountTarget, NOBODY_UID, RESERVED_VARIABLE_PREFIX } from '../spec/attributes.ts';
import { escapeDollars } from '../spec/expansion.ts';
import { commandProbe, dockerContainerFields, dockerPodFields, tmpfsVolumes } from './docker-settings.ts';
import { credentialAndSecretMounts } from './node-mounts.ts';
import type { Generation } from '../state/record.ts';
import type { HealthCheck, ServicePodSettings } from './shape.ts';
import { UNIT_LABEL, SYSTEMD_UNIT_UID } from './unit.ts';

/** Labels and annotations of a service's Kubernetes objects, besides those that node agents read. */
export const GENERATION_LABEL = 'zonewright.dev/generation';
export const VERSION_LABEL = 'zonewright.dev/version';
export const OPERATION_ANNOTATION = 'zonewright.dev/operation';
export const SERVICES_NAMESPACE = 'default';
export const MANAGED_BY_LABEL = { 'app.kubernetes.io/managed-by': 'zonewright' };

/** Name of a generation's StatefulSet; its pods are `web-g2-7`. */
export const statefulSetName = (service: string, generation: number): string => `${service}-g${generation}`;

export const generationLabels = (service: string, { generation }: Pick<Generation, 'generation'>) => ({
  [SERVICE_LABEL]: service,
  [GENERATION_LABEL]: String(generation),
});

export interface GenerationObject {
  readonly service: string;
  readonly generation: number;
  readonly version: string;
  readonly first: number;
  readonly shape: ServicePodSettings;
  readonly placement?: Placement;
}

/** How long a container is given to exit after SIGTERM. Its connections have been drained before the signal. */
const GRACE_SECONDS = 30;

/**
 * The StatefulSet of a generation, with zero replicas. Its pods are never updated in place, and start and stop in
 * parallel. A readiness gate keeps each pod unready until its node's agent has registered it.
 */
export function statefulSet({ service, generation, version, first, shape, placement }: GenerationObject) {
  const selected = generationLabels(service, { generation });
  const fromNode = credentialAndSecretMounts(service, shape);
  const unit = shape.unit ? { [UNIT_LABEL]: 'true' } : {};
  const labels = { ...selected, [VERSION_LABEL]: version, ...MANAGED_BY_LABEL, ...unit };
  const routing = shape.static ? { [STATIC_ROUTING_LABEL]: 'true' } : {};
  const annotations = shape.docker?.annotations;
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: statefulSetName(service, generation), labels },
    spec: {
      serviceName: service,
      replicas: 0,
      ordinals: { start: first },
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
      selector: { matchLabels: selected },
      template: {
        metadata: {
          labels: { ...shape.docker?.labels, ...labels, ...routing },
          ...fromNode.metadata,
          ...(annotations && { annotations: { ...annotations, ...fromNode.metadata.annotations } }),
        },
        spec: {
          ...podSpec(service, shape, fromNode),
          ...podSchedulingFields(service, selected, shape, placement),
        },
      },
    },
  } as const;
}

type NodeMounts = ReturnType<typeof credentialAndSecretMounts>;

function podSpec(service: string, shape: ServicePodSettings, fromNode: NodeMounts) {
  const { containers, docker } = shape;
  const { volumes, mountsOf, initContainers } = volumesOf(containers);
  const inMemory = containers.map((one, index) => tmpfsVolumes(index, one.docker));
  return {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: docker?.stopSeconds ?? GRACE_SECONDS,
    readinessGates: [{ conditionType: SERVING_READINESS_GATE }],
    securityContext: podSecurityContext(shape),
    ...dockerPodFields(docker),
    ...(initContainers.length === 0 ? {} : { initContainers }),
    containers: containers.map((one, index) => ({
      ...containerSpec(service, one, shape),
      volumeMounts: [...mountsOf(one), ...fromNode.mountsOf(one.user), ...(inMemory[index]?.mounts ?? [])],
    })),
    volumes: [...volumes, ...fromNode.volumes, ...inMemory.flatMap((one) => one.volumes)],
  };
}

function podSecurityContext({ ports, docker = {} }: ServicePodSettings) {
  // Allows binding a port below 1024 without root.
  const lowPorts = Object.values(ports).some((port) => port < 1_024) && {
    'net.ipv4.ip_unprivileged_port_start': '0',
  };
  const sysctls = Object.entries({ ...docker.sysctls, ...lowPorts }).map(([name, value]) => ({
    name,
    value,
  }));
  return {
    runAsNonRoot: true,
    seccompProfile: { type: 'RuntimeDefault' },
    ...(sysctls.length === 0 ? {} : { sysctls }),
    ...(docker.groups && { supplementalGroups: docker.groups }),
  };
}

function containerSpec(service: string, one: ShapedContainer, shape: ServicePodSettings) {
  const { name, docker } = one;
  // A container could be named "constructor".
  const args = Object.hasOwn(shape.args, name) ? shape.args[name] : undefined;
  const port = Object.hasOwn(shape.ports, name) ? shape.ports[name] : undefined;
  const literal = (text: string): string => (shape.escaped ? escapeDollars(text) : text);
  const hasResources = (one.resources ?? docker?.cpuLimit ?? docker?.memoryRequest) !== undefined;
  return {
    name,
    image: one.image,
    imagePullPolicy: 'IfNotPresent',
    securityContext: {
      runAsUser: uidOf(one),
      runAsGroup: docker?.group ?? uidOf(one),
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      ...(docker?.readOnly && { readOnlyRootFilesystem: true }),
    },
    // Puts the end of the log into the pod's status, where it can be read without access to the node.
    terminationMessagePolicy: 'FallbackToLogsOnError',
    env: [...identityVariables(service), ...variablesOf(one, literal)],
    ...(hasResources ? { resources: resourceRequirements(one) } : {}),
    ...(args === undefined ? {} : { args: args.map(literal) }),
    ...(port === undefined
      ? {}
      : { ports: [{ name: name === shape.serving ? SERVING_PORT_NAME : 'other', containerPort: port }] }),
    ...(port === shape.health.port ? { readinessProbe: probe(shape.health) } : {}),
    ...(docker?.health && { readinessProbe: commandProbe(docker.health) }),
    ...dockerContainerFields(docker),
  };
}

/** The variables that tell an instance its identity. Its host name also ends with its number: `web-g2-7`. */
const identityVariables = (service: string) => {
  const field = (name: string, fieldPath: string) => ({
    name: `${RESERVED_VARIABLE_PREFIX}${name}`,
    valueFrom: { fieldRef: { fieldPath } },
  });
  return [
    { name: `${RESERVED_VARIABLE_PREFIX}SERVICE`, value: service },
    field('INSTANCE', `metadata.labels['${INSTANCE_NUMBER_LABEL}']`),
    field('NODE', 'spec.nodeName'),
    field('ADDRESS', 'status.podIP'),
  ];
};

type ShapedContainer = ServicePodSettings['containers'][number];

/** Returns the uid that a container runs as. The placeholder container of a systemd service runs as `nobody`. */
const uidOf = ({ user }: ShapedContainer): number => (user === SYSTEMD_UNIT_UID ? NOBODY_UID : user);

const variablesOf = ({ environment = {} }: ShapedContainer, literal: (text: string) => string) =>
  Object.entries(environment)
    .map(([name, value]) => ({ name, value: literal(value) }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));

/**
 * Returns a container's requests and limits. Unless `docker_options` say otherwise, CPU gets no limit, because it can be
 * shared under contention, and the limit of memory equals its request, because it cannot be reclaimed.
 */
function resourceRequirements({ resources = {}, docker = {} }: ShapedContainer) {
  const { cpuLimit, memoryRequest = resources.memory } = docker;
  // Without a request, Kubernetes would reserve the whole limit.
  const cpu = resources.cpu ?? (cpuLimit === undefined ? undefined : 0);
  const limits = {
    ...(cpuLimit === undefined ? {} : { cpu: cpuLimit }),
    ...(resources.memory === undefined ? {} : { memory: resources.memory }),
  };
  return {
    requests: {
      ...(cpu === undefined ? {} : { cpu: String(cpu) }),
      ...(memoryRequest === undefined ? {} : { memory: memoryRequest }),
    },
    ...(Object.keys(limits).length === 0 ? {} : { limits }),
  };
}

const probe = ({ type, secure, port, path, intervalSeconds, timeoutSeconds, failures }: HealthCheck) => ({
  ...(type === 'http'
    ? { httpGet: { path, port, ...(secure ? { scheme: 'HTTPS' as const } : {}) } }
    : { tcpSocket: { port } }),
  periodSeconds: intervalSeconds,
  timeoutSeconds,
  failureThreshold: failures,
});

/**
 * One PodDisruptionBudget for all generations of a service. It counts registered instances only, so a deregistered one
 * can be evicted at once.
 */
export const disruptionBudget = (service: string, minAvailable: number) =>
  ({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: service, labels: { [SERVICE_LABEL]: service, ...MANAGED_BY_LABEL } },
    spec: {
      minAvailable,
      selector: { matchLabels: { [SERVICE_LABEL]: service } },
      unhealthyPodEvictionPolicy: 'AlwaysAllow',
    },
  }) as const;

type Mounting = Pick<ServicePodSettings['containers'][number], 'volumes' | 'user'>;

/** Where the init container mounts the volumes to change their owner. */
const INIT_MOUNTS = '/volumes';
const CHOWN_FUNCTION = `give() {
  [ "$(stat -c %u "$1")" != 0 ] || [ -n "$(ls -A "$1" | grep -vx lost+found)" ] || chown "$2:$2" "$1"
}`;

/**
 * The pod's hostPath volumes. They are sorted, so that the plan's hash does not depend on the key order in the file.
 */
function volumesOf(containers: readonly Mounting[]) {
  const paths = [...new Set(containers.flatMap(({ volumes }) => Object.keys(volumes)))].toSorted();
  const nameOf = (path: string) => `path-${paths.indexOf(path)}`;
  const writers = paths.flatMap((path) => {
    const first = containers.find(
      ({ volumes: { [path]: to } }) => to !== undefined && !parseMountTarget(to).readOnly,
    );
    return first === undefined ? [] : [{ name: nameOf(path), user: first.user }];
  });
  return {
    volumes: paths.map((path) => ({ name: nameOf(path), hostPath: { path } })),
    mountsOf: ({ volumes }: Mounting) =>
      paths.flatMap((path) => {
        const target = volumes[path];
        return target === undefined ? [] : [{ name: nameOf(path), ...parseMountTarget(target) }];
      }),
    initContainers: writers.length === 0 ? [] : [chownContainer(writers)],
  };
}

/**
 * An init container that gives an empty, root-owned volume to the user that writes to it. Other volumes keep their
 * owner.
 */
const chownContainer = (writers: readonly { readonly name: string; readonly user: number }[]) => ({
  name: 'volumes',
  image: 'zonewright.dev/busybox:1',
  imagePullPolicy: 'IfNotPresent',
  securityContext: {
    runAsNonRoot: false,
    runAsUser: 0,
    runAsGroup: 0,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'], add: ['CHOWN'] },
  },
  terminationMessagePolicy: 'FallbackToLogsOnError',
  args: [
    '/bin/sh',
    '-ec',
    [CHOWN_FUNCTION, ...writers.map(({ name, user }) => `give ${INIT_MOUNTS}/${name} ${user}`)].join('\n'),
  ],
  volumeMounts: writers.map(({ name }) => ({ name, mountPath: `${INIT_MOUNTS}/${name}` })),
});
