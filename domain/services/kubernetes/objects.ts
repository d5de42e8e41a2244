import { NUMBER_LABEL, SERVE_PORT, SERVICE_LABEL, SERVING_GATE } from '../../discovery/values.ts';
import { placedLabel } from '../../zone/spec/node-labels.ts';
import { mountOf, NOBODY, OWN_VARIABLES } from '../spec/attributes.ts';
import { escapeDollars } from '../spec/expansion.ts';
import { givenByNode } from './node-mounts.ts';
import type { Generation } from '../state/record.ts';
import type { HealthCheck, ServiceShape } from './shape.ts';
import { UNIT_LABEL, UNIT_USER } from './unit.ts';

/** What the objects of services bear beside what agents look at. */
export const GENERATION_LABEL = 'zonewright.dev/generation';
export const VERSION_LABEL = 'zonewright.dev/version';
export const OPERATION_ANNOTATION = 'zonewright.dev/operation';
export const NAMESPACE = 'default';
export const MANAGED = { 'app.kubernetes.io/managed-by': 'zonewright' };

/** Name of a generation's StatefulSet; its pods are `web-g2-7`. */
export const setName = (service: string, generation: number): string => `${service}-g${generation}`;

export const generationLabels = (service: string, { generation }: Pick<Generation, 'generation'>) => ({
  [SERVICE_LABEL]: service,
  [GENERATION_LABEL]: String(generation),
});

export interface GenerationObject {
  readonly service: string;
  readonly generation: number;
  readonly version: string;
  readonly first: number;
  readonly shape: ServiceShape;
}

/** Longest that a container may take to end after SIGTERM; by then nothing is asked of it any more. */
const GRACE_SECONDS = 30;

/**
 * The StatefulSet of a generation, as JSON, without instances. Its pods are never updated in place, all of a step start
 * and stop at the same time, and none is routed before the presence agent says that it serves.
 */
export function statefulSet({ service, generation, version, first, shape }: GenerationObject) {
  const selected = generationLabels(service, { generation });
  const given = givenByNode(service, shape);
  const unit = shape.unit ? { [UNIT_LABEL]: 'true' } : {};
  const labels = { ...selected, [VERSION_LABEL]: version, ...MANAGED, ...unit };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: setName(service, generation), labels },
    spec: {
      serviceName: service,
      replicas: 0,
      ordinals: { start: first },
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
      selector: { matchLabels: selected },
      template: { metadata: { labels, ...given.metadata }, spec: podSpec(service, selected, shape, given) },
    },
  } as const;
}

type Labels = Readonly<Record<string, string>>;
type Given = ReturnType<typeof givenByNode>;

function podSpec(service: string, selected: Labels, shape: ServiceShape, given: Given) {
  const { containers, serving, health } = shape;
  // Maps, because a container may be called "constructor".
  const args = new Map(Object.entries(shape.args));
  const ports = new Map(Object.entries(shape.ports));
  const literal = (text: string): string => (shape.escaped ? escapeDollars(text) : text);
  const { volumes, mountsOf, initContainers } = volumesOf(containers);
  return {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: GRACE_SECONDS,
    readinessGates: [{ conditionType: SERVING_GATE }],
    affinity: affinityOf(service, selected, shape),
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: HOST,
        whenUnsatisfiable: 'DoNotSchedule',
        // A node that is cordoned or silent keeps none of the others from taking its share.
        nodeTaintsPolicy: 'Honor',
        labelSelector: { matchLabels: selected },
      },
    ],
    securityContext: {
      runAsNonRoot: true,
      seccompProfile: { type: 'RuntimeDefault' },
      // So that a port below 1024 takes no root either.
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
        runAsUser: numberOf(one),
        runAsGroup: numberOf(one),
        allowPrivilegeEscalation: false,
        capabilities: { drop: ['ALL'] },
      },
      // So that why it ended is known to whoever may read pods, without a way to its node.
      terminationMessagePolicy: 'FallbackToLogsOnError',
      env: [...aboutItself(service), ...variablesOf(one, literal)],
      ...(one.resources === undefined ? {} : { resources: shareOf(one.resources) }),
      ...(args.has(one.name) ? { args: args.get(one.name)?.map(literal) } : {}),
      ...(ports.get(one.name) === undefined
        ? {}
        : {
            ports: [
              { name: one.name === serving ? SERVE_PORT : 'other', containerPort: ports.get(one.name) },
            ],
          }),
      ...(ports.get(one.name) === health.port ? { readinessProbe: probe(health) } : {}),
      volumeMounts: [...mountsOf(one), ...given.mountsOf(one.user)],
    })),
    volumes: [...volumes, ...given.volumes],
  };
}

/** What an instance is told of itself; its number ends its host name, too: `web-g2-7`. */
const aboutItself = (service: string) => {
  const field = (name: string, fieldPath: string) => ({
    name: `${OWN_VARIABLES}${name}`,
    valueFrom: { fieldRef: { fieldPath } },
  });
  return [
    { name: `${OWN_VARIABLES}SERVICE`, value: service },
    field('INSTANCE', `metadata.labels['${NUMBER_LABEL}']`),
    field('NODE', 'spec.nodeName'),
    field('ADDRESS', 'status.podIP'),
  ];
};

type ShapedContainer = ServiceShape['containers'][number];

/** What keeps the place of a unit needs no file of it. */
const numberOf = ({ user }: ShapedContainer): number => (user === UNIT_USER ? NOBODY : user);

const variablesOf = ({ environment = {} }: ShapedContainer, literal: (text: string) => string) =>
  Object.entries(environment)
    .map(([name, value]) => ({ name, value: literal(value) }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));

/** Processors are shared out when they are short; memory cannot be taken back, so nobody gets more than was kept. */
const shareOf = ({ cpu, memory }: NonNullable<ShapedContainer['resources']>) => ({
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
 * One budget for all generations of a service, in whole instances: announced ones are not evicted below it. What is
 * withdrawn counts no longer and may go at once.
 */
export const disruptionBudget = (service: string, minAvailable: number) =>
  ({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: service, labels: { [SERVICE_LABEL]: service, ...MANAGED } },
    spec: {
      minAvailable,
      selector: { matchLabels: { [SERVICE_LABEL]: service } },
      unhealthyPodEvictionPolicy: 'AlwaysAllow',
    },
  }) as const;

// Which nodes take an instance, as the scheduler is told.

const HOST = 'kubernetes.io/hostname';

/**
 * The nodes that its placement names; pods that run when that changes stay until they are replaced. Where no two may share
 * one, those of the generation before may still be beside it until they stop.
 *
 * @param matchLabels of its generation
 */
const affinityOf = (
  service: string,
  matchLabels: Readonly<Record<string, string>>,
  { onePerNode }: Pick<ServiceShape, 'onePerNode'>,
) => ({
  nodeAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: {
      nodeSelectorTerms: [{ matchExpressions: [{ key: placedLabel(service), operator: 'Exists' }] }],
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

type Mounting = Pick<ServiceShape['containers'][number], 'volumes' | 'user'>;

/** Where the folders are seen while they change hands. */
const SEEN = '/volumes';
const GIVE = `give() {
  [ "$(stat -c %u "$1")" != 0 ] || [ -n "$(ls -A "$1" | grep -vx lost+found)" ] || chown "$2:$2" "$1"
}`;

/** Paths of the machine in a pod, in an order of their own: a plan is the same however its file was written, or kept meanwhile. */
function volumesOf(containers: readonly Mounting[]) {
  const paths = [...new Set(containers.flatMap(({ volumes }) => Object.keys(volumes)))].toSorted();
  const nameOf = (path: string) => `path-${paths.indexOf(path)}`;
  const writers = paths.flatMap((path) => {
    const first = containers.find(({ volumes: { [path]: to } }) => to !== undefined && !mountOf(to).readOnly);
    return first === undefined ? [] : [{ name: nameOf(path), user: first.user }];
  });
  return {
    volumes: paths.map((path) => ({ name: nameOf(path), hostPath: { path } })),
    mountsOf: ({ volumes }: Mounting) =>
      paths.flatMap((path) => {
        const target = volumes[path];
        return target === undefined ? [] : [{ name: nameOf(path), ...mountOf(target) }];
      }),
    initContainers: writers.length === 0 ? [] : [giving(writers)],
  };
}

/** The machine makes a folder that is not there, as root's: an empty one is given to the user who shall write there, any other stays whose it is. */
const giving = (writers: readonly { readonly name: string; readonly user: number }[]) => ({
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
    [GIVE, ...writers.map(({ name, user }) => `give ${SEEN}/${name} ${user}`)].join('\n'),
  ],
  volumeMounts: writers.map(({ name }) => ({ name, mountPath: `${SEEN}/${name}` })),
});
