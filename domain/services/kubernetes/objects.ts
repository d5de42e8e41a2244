import {
  INSTANCE_NUMBER_LABEL,
  SERVING_PORT_NAME,
  SERVICE_LABEL,
  SERVING_READINESS_GATE,
} from '../../discovery/values.ts';
import { servicePlacementLabelKey } from '../../zone/spec/node-labels.ts';
import { parseMountTarget, NOBODY_UID, RESERVED_VARIABLE_PREFIX } from '../spec/attributes.ts';
import { escapeDollars } from '../spec/expansion.ts';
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
}

/** How long a container is given to exit after SIGTERM. Its connections have been drained before the signal. */
const GRACE_SECONDS = 30;

/**
 * The StatefulSet of a generation, with zero replicas. Its pods are never updated in place, and start and stop in
 * parallel. A readiness gate keeps each pod unready until its node's agent has registered it.
 */
export function statefulSet({ service, generation, version, first, shape }: GenerationObject) {
  const selected = generationLabels(service, { generation });
  const fromNode = credentialAndSecretMounts(service, shape);
  const unit = shape.unit ? { [UNIT_LABEL]: 'true' } : {};
  const labels = { ...selected, [VERSION_LABEL]: version, ...MANAGED_BY_LABEL, ...unit };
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
        metadata: { labels, ...fromNode.metadata },
        spec: podSpec(service, selected, shape, fromNode),
      },
    },
  } as const;
}

type Labels = Readonly<Record<string, string>>;
type NodeMounts = ReturnType<typeof credentialAndSecretMounts>;

function podSpec(service: string, selected: Labels, shape: ServicePodSettings, fromNode: NodeMounts) {
  const { containers, serving, health } = shape;
  // Use Maps instead of objects, because a container could be named "constructor".
  const args = new Map(Object.entries(shape.args));
  const ports = new Map(Object.entries(shape.ports));
  const literal = (text: string): string => (shape.escaped ? escapeDollars(text) : text);
  const { volumes, mountsOf, initContainers } = volumesOf(containers);
  return {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: GRACE_SECONDS,
    readinessGates: [{ conditionType: SERVING_READINESS_GATE }],
    affinity: affinityOf(service, selected, shape),
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: HOST,
        whenUnsatisfiable: 'DoNotSchedule',
        // Ignore cordoned and unreachable nodes, so that the other nodes can take their share.
        nodeTaintsPolicy: 'Honor',
        labelSelector: { matchLabels: selected },
      },
    ],
    securityContext: {
      runAsNonRoot: true,
      seccompProfile: { type: 'RuntimeDefault' },
      // Allows binding a port below 1024 without root.
      ...(Object.values(shape.ports).some((port) => port < 1_024)
        ? { sysctls: [{ name: 'net.ipv4.ip_unprivileged_port_start', value: '0' }] }
        : {}),
    },
    ...(initContainers.length === 0 ? {} : { initContainers }),
    containers: containers.map((one) => ({
      name: one.name,
      image: one.image,
      imagePullPolicy: 'IfNotPresent',
      securityContext: {
        runAsUser: uidOf(one),
        runAsGroup: uidOf(one),
        allowPrivilegeEscalation: false,
        capabilities: { drop: ['ALL'] },
      },
      // Puts the end of the log into the pod's status, where it can be read without access to the node.
      terminationMessagePolicy: 'FallbackToLogsOnError',
      env: [...identityVariables(service), ...variablesOf(one, literal)],
      ...(one.resources === undefined ? {} : { resources: resourceRequirements(one.resources) }),
      ...(args.has(one.name) ? { args: args.get(one.name)?.map(literal) } : {}),
      ...(ports.get(one.name) === undefined
        ? {}
        : {
            ports: [
              {
                name: one.name === serving ? SERVING_PORT_NAME : 'other',
                containerPort: ports.get(one.name),
              },
            ],
          }),
      ...(ports.get(one.name) === health.port ? { readinessProbe: probe(health) } : {}),
      volumeMounts: [...mountsOf(one), ...fromNode.mountsOf(one.user)],
    })),
    volumes: [...volumes, ...fromNode.volumes],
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
 * Returns a container's requests and limits. CPU gets no limit, because it can be shared under contention. Memory
 * cannot be reclaimed, so its limit equals its request.
 */
const resourceRequirements = ({ cpu, memory }: NonNullable<ShapedContainer['resources']>) => ({
  requests: {
    ...(cpu === undefined ? {} : { cpu: String(cpu) }),
    ...(memory === undefined ? {} : { memory }),
  },
  ...(memory === undefined ? {} : { limits: { memory } }),
});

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

const HOST = 'kubernetes.io/hostname';

/**
 * Restricts pods to the nodes of the service's placement. Running pods stay when the placement changes. With
 * `one_per_node`, the anti-affinity applies within a generation, so an old and a new instance can share a node.
 *
 * @param matchLabels the labels of the generation
 */
const affinityOf = (
  service: string,
  matchLabels: Readonly<Record<string, string>>,
  { onePerNode }: Pick<ServicePodSettings, 'onePerNode'>,
) => ({
  nodeAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: {
      nodeSelectorTerms: [
        { matchExpressions: [{ key: servicePlacementLabelKey(service), operator: 'Exists' }] },
      ],
    },
  },
  ...(onePerNode
    ? {
        podAntiAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: [
            { topologyKey: HOST, labelSelector: { matchLabels } },
          ],
        },
      }
    : {}),
});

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
