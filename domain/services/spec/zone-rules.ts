/** The zone's rules for the images and host paths of a service's pods. */
import { InvalidInput, type InputIssue } from '../../errors.ts';
import { isWithinFolders } from '../../zone/spec/host-paths.ts';
import type { ContainerImagePolicy } from '../../zone/spec/image-rules.ts';
import { parseMountTarget } from './attributes.ts';
import { withDockerOptionsAsAttributes } from './docker-options.ts';
import type { ServiceSpec } from './service.ts';
import { containersOf, type PodSpec, type ServiceDeployment } from './deployment.ts';
import type { PodNeeds } from '../../resources/service-objects.ts';

export interface ZoneRules {
  /** The zone's rules for container images. */
  readonly images?: ContainerImagePolicy | undefined;
  /** Additional folders that the zone file allows for reading and writing. */
  readonly hostVolumes?: readonly string[] | undefined;
}

/** @throws {InvalidInput} naming everything that the zone does not allow, and the setting that would allow it */
export function assertZoneAllows(service: string, spec: ServiceSpec, rules: ZoneRules): void {
  // The border checks the pods of all other workloads.
  if (spec.from?.hasNoDeployment) return;
  const issues = spec.from ? manifestIssues(spec.from, rules) : containerIssues(service, spec, rules);
  if (issues.length > 0) throw new InvalidInput(`service "${service}"`, issues);
}

const containerIssues = (service: string, spec: ServiceSpec, rules: ZoneRules): InputIssue[] =>
  withDockerOptionsAsAttributes(spec).containers.flatMap(({ image, volumes }, at) => [
    ...imageIssues(`${service}.containers[${at}].image`, image, rules),
    ...Object.entries(volumes).flatMap(([source, target]) => {
      const attribute = spec.containers[at]?.volumes[source] === undefined ? 'docker_options' : 'volumes';
      const forWriting = parseMountTarget(target).readOnly ? '' : ' for ":rw"';
      return mountIssues(`${service}.containers[${at}].${attribute}`, source, forWriting, rules);
    }),
  ]);

const NO_PRIVILEGES =
  'pods without access to their node; install node agents with "resources" in the zone file';

const manifestIssues = ({ name, template, objects }: ServiceDeployment, rules: ZoneRules): InputIssue[] =>
  [{ kind: 'Deployment', name, pods: podNeedsOf(template.spec) }, ...objects].flatMap(
    ({ kind, name, pods }) => (pods === undefined ? [] : podIssues(`${kind} ${name}`, pods, rules)),
  );

/** @param where the workload that has these pods */
export const podIssues = (where: string, pods: PodNeeds, rules: ZoneRules): InputIssue[] => [
  ...pods.images.flatMap((image) => imageIssues(`${where}: image`, image, rules)),
  ...pods.hostPaths.flatMap(({ path, readOnly }) =>
    mountIssues(`${where}: hostPath`, path, readOnly ? '' : ' for a writable mount', rules),
  ),
  ...pods.privileges.map((value) => ({ path: where, value, expected: NO_PRIVILEGES })),
];

/** The capabilities that the baseline Pod Security Standard allows, or that affect only the pod's network and memory. */
const POD_CAPABILITIES =
  `AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID
  SYS_CHROOT IPC_LOCK NET_ADMIN NET_RAW`.split(/\s+/);

export function podNeedsOf(spec: PodSpec): PodNeeds {
  const containers = containersOf(spec);
  const volumes = spec.volumes ?? [];
  const written = containers
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .filter(({ readOnly }) => !readOnly);
  return {
    images: [
      ...containers.map(({ image }) => image),
      ...volumes.flatMap(({ image }) => image?.reference ?? []),
    ],
    hostPaths: volumes.flatMap(({ name, hostPath }) =>
      hostPath
        ? {
            path: hostPath.path.replace(/(?<=.)\/$/, ''),
            readOnly: !written.some((one) => one.name === name),
          }
        : [],
    ),
    privileges: [
      ...['hostNetwork', 'hostPID', 'hostIPC'].filter((key) => spec[key]),
      ...containers.flatMap(
        ({ ports = [], securityContext: { privileged, procMount, capabilities } = {} }) => [
          ...ports.flatMap(({ hostPort }) => (hostPort ? `hostPort ${hostPort}` : [])),
          ...(privileged ? ['privileged'] : []),
          ...(procMount === 'Unmasked' ? ['procMount'] : []),
          ...(capabilities?.add ?? []).filter((one) => !POD_CAPABILITIES.includes(one)),
        ],
      ),
    ],
  };
}

/** Host paths that containers can read in every zone: programs, libraries, and the folders meant for services. */
const READABLE = ['/srv', '/mnt', '/usr/bin', '/usr/lib', '/usr/lib64', '/usr/local', '/usr/share'];
/** Host paths that containers can write in every zone. Elsewhere, root might execute or trust what they write. */
const WRITABLE = ['/srv', '/mnt'];

/** @param forWriting the words for a writable mount; empty if it is read-only */
function mountIssues(
  path: string,
  value: string,
  forWriting: string,
  { hostVolumes = [] }: ZoneRules,
): InputIssue[] {
  const allowed = [...(forWriting === '' ? READABLE : WRITABLE), ...hostVolumes];
  if (!value.split('/').includes('..') && isWithinFolders(value, allowed)) return [];
  return [
    {
      path,
      value,
      expected: `a path in ${allowed.join(', ')}${forWriting}; "hostVolumes" in the zone's file allows others`,
    },
  ];
}

function imageIssues(path: string, image: string, { images }: ZoneRules): InputIssue[] {
  const { from, digests = false } = images ?? {};
  const expected = [
    ...(from === undefined || from.some((start) => image.startsWith(start))
      ? []
      : [`an image from ${from.join(', ')}`]),
    ...(digests && !image.includes('@') ? ['an image with its digest: "…@sha256:…"'] : []),
  ];
  return expected.length === 0 ? [] : [{ path, value: image, expected: expected.join(', ') }];
}
