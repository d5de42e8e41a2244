/** What each option of `docker run` becomes, or why it is refused. `docs/services/containers.md` lists the same. */
import { z } from 'zod';
import { findClaimConflicts } from '../../discovery/claims.ts';
import { isCleanAbsolutePath, isWithinFolders } from '../../zone/spec/host-paths.ts';
import type { DockerContainerSettings, DockerPodSettings } from '../kubernetes/docker-settings.ts';
import { containerSchema, NOBODY_UID, parseMountTarget, type Container } from './attributes.ts';
import { CREDENTIALS_MOUNT_PATH } from './credentials.ts';
import { serviceAndOAuth2Secrets } from './oauth2.ts';
import { quantityValue } from '../../quantities.ts';
import { SECRETS_MOUNT_PATH } from './secrets.ts';
import type { ServiceSpec } from './service.ts';
import { DNS_NAME, LABEL_KEY, LABEL_VALUE } from '../../kubernetes-names.ts';
import { goDurationMs } from '../../durations.ts';

/** A container while its options are applied. A translation changes it only after all its checks have passed. */
export interface Draft {
  readonly spec: ServiceSpec;
  /** The container as the file has it. Its attributes take precedence over options. */
  readonly written: Container;
  readonly container: Container;
  readonly settings: DockerContainerSettings;
  /** Shared by all containers of the service. */
  readonly pod: DockerPodSettings;
}

/** Thrown by a translation, with the reason why it refuses a value. */
export class Refusal extends Error {}

type Translation = (value: string, draft: Draft) => void;

function need(condition: unknown, reason: string): asserts condition {
  if (!condition) throw new Refusal(reason);
}

/** Validates a value with the schema of the attribute that it becomes. */
function valid<S extends z.ZodType>(schema: S, value: unknown): z.output<S> {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw new Refusal(`expected ${(issue?.code === 'invalid_key' ? issue.issues[0] : issue)?.message}`);
}

const notSetBy = (attribute: string, given: unknown): void =>
  need(given === undefined, `the attribute "${attribute}" already sets this`);

/** Splits at the first separator. The second part is undefined if there is none. */
function splitAt(text: string, separator: RegExp): [string, string | undefined] {
  const at = text.search(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}

function wholeNumber(text: string, min: number, max: number): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  need(value >= min && value <= max, `expected a whole number from ${min} to ${max}`);
  return value;
}

/** Converts a size to a Kubernetes quantity. Docker's units are powers of 1024 in either case: `512m` is `512Mi`. */
function size(text: string): string {
  const [, digits, unit] = /^(\d+(?:\.\d+)?)(?:([kmgt])i?)?b?$/i.exec(text) ?? [];
  need(digits, 'expected a size such as "512m" or "2g"');
  const quantity = unit === undefined ? digits : `${digits}${unit.toUpperCase()}i`;
  need(
    quantityValue(quantity) >= 1024 && quantityValue(quantity) <= 2 ** 50,
    'expected a size from 1k to 1024t',
  );
  return quantity;
}

/** Converts a duration such as `1m30s` to whole seconds, rounded up. */
function seconds(text: string): number {
  const total = goDurationMs(text) / 1_000;
  need(total > 0 && total <= 3600, 'expected a duration of at most an hour, such as "30s"');
  return Math.ceil(total);
}

const { shape } = containerSchema;
const resourcesSchema = shape.resources.unwrap();

const env: Translation = (value, { written, container }) => {
  const [name, text] = splitAt(value, /=/);
  need(text !== undefined, 'expected NAME=value: a container cannot inherit the variables of its node');
  notSetBy(`environment.${name}`, Object.hasOwn(written.environment ?? {}, name) || undefined);
  const variable = valid(shape.environment, { [name]: text });
  // Copy the container's own variables only once: a copy for each option would take quadratic time.
  const own =
    container.environment === written.environment ? { ...written.environment } : container.environment;
  container.environment = Object.assign(own ?? {}, variable);
};

const user: Translation = (value, { written, container, settings }) => {
  const [uid, gid] = splitAt(value, /:/);
  const user = accountId(uid);
  const group = gid === undefined ? undefined : accountId(gid);
  notSetBy('user', [NOBODY_UID, user].includes(written.user) ? undefined : written.user);
  container.user = user;
  if (group !== undefined && group !== user) settings.group = group;
};

function accountId(text: string): number {
  need(!/^(root|0+)$/.test(text), 'containers never run as root or in its group');
  need(/^\d+$/.test(text), 'expected a number: Kubernetes does not look up names in the image');
  return wholeNumber(text, 1, 2_147_483_647);
}

const memory: Translation = (value, { written, container }) => {
  notSetBy('resources.memory', written.resources?.memory);
  container.resources = { ...container.resources, ...valid(resourcesSchema, { memory: size(value) }) };
};

const memoryReservation: Translation = (value, { container, settings }) => {
  const limit = container.resources?.memory;
  need(
    limit === undefined || quantityValue(size(value)) <= quantityValue(limit),
    'it exceeds the memory limit',
  );
  settings.memoryRequest = size(value);
};

const cpuShares: Translation = (value, { written, container }) => {
  notSetBy('resources.cpu', written.resources?.cpu);
  const cpu = `${Math.ceil((wholeNumber(value, 2, 262_144) * 1000) / 1024)}m`;
  container.resources = { ...container.resources, cpu };
};

const cpus: Translation = (value, { container, settings }) => {
  const limit = /^\d*\.?\d+$/.test(value) ? Number(value) : 0;
  need(limit >= 0.01 && limit <= 1000, 'expected a number of cores from 0.01 to 1000');
  need(quantityValue(container.resources?.cpu ?? 0) <= limit, 'it is less than the CPU request');
  settings.cpuLimit = String(limit);
};

/** Checks that a path in the container neither is a mount point yet, nor hides or enters credentials and secrets. */
function requireFreeMountPoint(path: string, { spec, container, settings }: Draft): void {
  need(isCleanAbsolutePath(path) && !path.includes(':'), 'expected an absolute path in the container');
  const secrets = serviceAndOAuth2Secrets(spec);
  const reserved = [
    ...(spec.service_credentials.length > 0 ? [CREDENTIALS_MOUNT_PATH] : []),
    ...(secrets.length > 0 ? [SECRETS_MOUNT_PATH, ...secrets.flatMap((secret) => secret.path ?? [])] : []),
  ];
  const taken = [
    ...Object.values(container.volumes).map((target) => parseMountTarget(target).mountPath),
    ...Object.keys(settings.tmpfs ?? {}),
  ];
  const overlaps = reserved.some((one) => isWithinFolders(path, [one]) || isWithinFolders(one, [path]));
  need(!overlaps && !taken.includes(path), 'something else is mounted there');
}

/** Whether the zone allows the host path is checked with all other volumes, when the roll is planned. */
function bind(source: string, target: string, isReadOnly: boolean, draft: Draft): void {
  const { container } = draft;
  need(source.startsWith('/'), 'expected a host path: there are no named or anonymous volumes');
  const [from = '', to = ''] = [source, target].map((path) => path.replace(/(?<=.)\/$/, ''));
  requireFreeMountPoint(to, draft);
  need(!Object.hasOwn(container.volumes, from), 'the container already mounts this host path');
  const volumes = valid(shape.volumes, { [from]: isReadOnly ? to : `${to}:rw` });
  container.volumes = { ...container.volumes, ...volumes };
}

const volume: Translation = (value, draft) => {
  const [source = '', target, ...mode] = value.split(':');
  need(target !== undefined, 'expected HOST_PATH:PATH: there are no named or anonymous volumes');
  need(['', 'ro', 'rw'].includes(mode.join(':')), 'the only mount options are "ro" and "rw"');
  bind(source, target, mode[0] === 'ro', draft);
};

function mountTmpfs(path: string, limit: string | undefined, draft: Draft): void {
  requireFreeMountPoint(path, draft);
  draft.settings.tmpfs = {
    ...draft.settings.tmpfs,
    [path]: limit === undefined ? {} : { size: size(limit) },
  };
}

const fieldsOf = (text: string): Map<string, string | undefined> =>
  new Map(text.split(',').map((field) => splitAt(field, /=/)));

const tmpfs: Translation = (value, draft) => {
  const [path, options = 'rw'] = splitAt(value, /:/);
  const fields = fieldsOf(options);
  const other = [...fields.keys()].find((name) => !['rw', 'exec', 'size'].includes(name));
  need(other === undefined, `an emptyDir volume has no mount option "${other}"`);
  mountTmpfs(path, fields.get('size'), draft);
};

const mount: Translation = (value, draft) => {
  const fields = fieldsOf(value);
  const take = (...names: string[]): string | undefined => {
    const name = names.find((one) => fields.has(one));
    const found = name === undefined ? undefined : (fields.get(name) ?? 'true');
    fields.delete(name ?? '');
    return found;
  };
  const type = take('type');
  const target = take('target', 'destination', 'dst') ?? '';
  need(type === 'bind' || type === 'tmpfs', 'expected type=bind or type=tmpfs: there are no named volumes');
  const [source = '', readOnly = 'false'] =
    type === 'bind' ? [take('source', 'src'), take('readonly', 'ro')] : [];
  const limit = type === 'tmpfs' ? take('tmpfs-size') : undefined;
  need(fields.size === 0, `Kubernetes has no counterpart for "${[...fields.keys()].join()}"`);
  if (type === 'tmpfs') mountTmpfs(target, limit, draft);
  else bind(source, target, !['false', '0'].includes(readOnly), draft);
};

const publish: Translation = (value, { spec, container }) => {
  const [, host, own] = /^(?:0\.0\.0\.0:)?(\d+):(\d+)(?:\/tcp)?$/.exec(value) ?? [];
  need(host !== undefined, 'expected HOST_PORT:PORT, for TCP on all addresses');
  const routed =
    spec.public_endpoints.find(({ scheme }) => scheme !== undefined)?.port ??
    spec.containers.find(({ port }) => port !== undefined)?.port;
  need(
    Number(own) === routed && container.port === routed,
    `only the routed port ${routed} can be published`,
  );
  need(container.host_port === undefined, 'the service already has a host port');
  const workerPort = wholeNumber(host, 1, 65_535);
  const [conflict] = findClaimConflicts('', { publicNames: [], workerPort }, new Map());
  need(conflict === undefined, `port ${workerPort} is ${conflict?.holder}`);
  container.host_port = workerPort;
};

const healthCmd: Translation = (command, { spec, settings }) => {
  notSetBy('health', spec.health);
  need(command !== '', 'it needs a value');
  settings.health = { command };
};

const healthSetting =
  (
    field: Exclude<keyof NonNullable<DockerContainerSettings['health']>, 'command'>,
    read: (text: string) => number,
  ): Translation =>
  (value, { settings }) => {
    need(settings.health, 'it needs --health-cmd: Kubernetes does not run the HEALTHCHECK of an image');
    settings.health[field] = read(value);
  };

const isAddress = (text: string): boolean => z.union([z.ipv4(), z.ipv6()]).safeParse(text).success;

const addHost: Translation = (value, { pod }) => {
  const [name, address = ''] = splitAt(value.toLowerCase(), /[:=]/);
  need(DNS_NAME.test(name) && isAddress(address), 'expected NAME:IP_ADDRESS');
  (pod.hostAliases ??= []).push({ ip: address, hostnames: [name] });
};

const dnsSetting =
  (
    field: 'nameservers' | 'searches' | 'options',
    max: number,
    what: string,
    isValid: (text: string) => boolean,
  ): Translation =>
  (value, { pod }) => {
    const all = [...new Set([...(pod.dns?.[field] ?? []), value])];
    need(isValid(value), `expected ${what}`);
    need(all.length <= max, `a pod can have at most ${max}`);
    pod.dns = { ...pod.dns, [field]: all };
  };

/** The keys that decide how a pod is routed, which secrets it gets and how it is confined belong to these domains. */
const RESERVED_KEY = /^(([^/]+\.)?(zonewright\.dev|kubernetes\.io|k8s\.io)\/|controller-revision-hash$)/;

const metadata =
  (field: 'labels' | 'annotations'): Translation =>
  (value, { pod }) => {
    const [key, text = ''] = splitAt(value, /=/);
    const [prefix, name] = splitAt(key, /\//);
    const isKey = LABEL_KEY.test(key) && (name === undefined || DNS_NAME.test(prefix));
    need(isKey, 'expected a key that Kubernetes accepts, such as "team" or "example.com/team"');
    need(!RESERVED_KEY.test(key), 'the key is reserved for zonewright or Kubernetes');
    const isValue = field === 'annotations' || LABEL_VALUE.test(text);
    need(isValue, 'a Kubernetes label holds at most 63 letters, digits, "-", "_" and "."');
    pod[field] = Object.assign(pod[field] ?? {}, { [key]: text });
  };

/** https://kubernetes.io/docs/tasks/administer-cluster/sysctl-cluster/#safe-and-unsafe-sysctls */
const SAFE_SYSCTL =
  /^(kernel\.shm_rmid_forced|net\.ipv4\.(ip_(local_port_range|local_reserved_ports|unprivileged_port_start)|ping_group_range|tcp_(syncookies|fin_timeout|keepalive_(time|intvl|probes)|[rw]mem)))$/;

const sysctl: Translation = (value, { pod }) => {
  const [name, text = ''] = splitAt(value, /=/);
  need(SAFE_SYSCTL.test(name), 'the kubelet allows only the sysctls that Kubernetes lists as safe');
  need(/^\d[\d ,-]*$/.test(text), 'expected NAME=NUMBER');
  pod.sysctls = { ...pod.sysctls, [name]: text };
};

const capAdd: Translation = (value, draft) => {
  need(/^(cap_)?net_bind_service$/i.test(value), 'containers run without Linux capabilities');
  // A capability would not reach a process that is not root.
  sysctl('net.ipv4.ip_unprivileged_port_start=0', draft);
};

const PULL_POLICIES = new Map([
  ['always', 'Always'],
  ['missing', 'IfNotPresent'],
  ['never', 'Never'],
]);

/** An option that asks for what every container has anyway, as long as its value matches. */
const alreadySo =
  (pattern = /^/, reason = ''): Translation =>
  (value) =>
    need(pattern.test(value), reason);

const OWN_NETWORK = 'every instance has its own address in the pod network, and a name under zone.local';

/** Options are applied in this order, so that one can depend on those above it. */
export const TRANSLATIONS: ReadonlyMap<string, Translation> = new Map(
  Object.entries<Translation>({
    env,
    user,
    memory,
    'memory-reservation': memoryReservation,
    'cpu-shares': cpuShares,
    cpus,
    volume,
    mount,
    tmpfs,
    'shm-size': (value, draft) => mountTmpfs('/dev/shm', value, draft),
    publish,
    entrypoint: (value, { settings }) => {
      need(value !== '', 'Kubernetes cannot clear an entry point; name the program instead');
      settings.entrypoint = value;
    },
    workdir: (value, { settings }) => {
      need(value.startsWith('/'), 'expected an absolute path');
      settings.workingDir = value;
    },
    pull: (value, { settings }) => {
      const policy = PULL_POLICIES.get(value);
      need(policy, 'expected "always", "missing" or "never"');
      settings.imagePullPolicy = policy;
    },
    'read-only': (_, { settings }) => void (settings.readOnly = true),
    interactive: (_, { settings }) => void (settings.stdin = true),
    tty: (_, { settings }) => void (settings.tty = true),
    'health-cmd': healthCmd,
    'health-interval': healthSetting('periodSeconds', seconds),
    'health-timeout': healthSetting('timeoutSeconds', seconds),
    'health-start-period': healthSetting('initialDelaySeconds', seconds),
    'health-retries': healthSetting('failureThreshold', (text) => wholeNumber(text, 1, 20)),
    'group-add': (value, { pod }) =>
      void (pod.groups = [...new Set([...(pod.groups ?? []), accountId(value)])]),
    'stop-timeout': (value, { pod }) =>
      void (pod.stopSeconds = Math.max(pod.stopSeconds ?? 0, wholeNumber(value, 1, 300))),
    'add-host': addHost,
    dns: dnsSetting('nameservers', 3, 'an IP address', isAddress),
    'dns-search': dnsSetting('searches', 6, 'a domain in lower case', (text) => DNS_NAME.test(text)),
    'dns-option': dnsSetting('options', 16, 'an option such as "ndots:2"', (text) =>
      /^[\w-]+(:\d+)?$/.test(text),
    ),
    label: metadata('labels'),
    annotation: metadata('annotations'),
    sysctl,
    'cap-add': capAdd,
    'cap-drop': alreadySo(),
    detach: alreadySo(),
    expose: alreadySo(),
    'no-healthcheck': alreadySo(),
    rm: alreadySo(),
    network: alreadySo(/^(bridge|default)$/, OWN_NETWORK),
    restart: alreadySo(/^(always|unless-stopped)$/, 'the containers of a service are always restarted'),
    'security-opt': alreadySo(
      /^no-new-privileges([:=]true)?$/,
      "containers always run with the runtime's default seccomp and AppArmor profiles",
    ),
  }),
);

/** Why an option is refused, where there is more to say than that Kubernetes has no counterpart. */
export const REFUSALS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'privileged device device-cgroup-rule use-api-socket': 'it would give the container control of its node',
    'pid ipc uts userns cgroupns': 'containers do not share the namespaces of their node',
    'name hostname domainname': 'an instance is named after its service, generation and number',
    'ip ip6 mac-address link network-alias': OWN_NETWORK,
    'publish-all': 'use "host_port" to open a port on the worker nodes',
    'env-file label-file': 'the file is not on the worker nodes; use "environment" or "secrets"',
    'volumes-from': 'list the same "volumes" in both containers',
    'log-driver log-opt': 'the kubelet keeps the logs of all containers; "service logs" reads them',
    'gpus runtime': 'worker nodes have no device plugin and only the default container runtime',
    init: 'Kubernetes adds no init process; put one into the image',
    'stop-signal': 'Kubernetes sends the STOPSIGNAL of the image',
    'ulimit pids-limit': 'Kubernetes sets this limit per node, not per container',
  }).flatMap(([names, reason]) => names.split(' ').map((name) => [name, reason] as const)),
);

/** The remaining options of `docker run`, past and present. Kubernetes has no counterpart for them. */
const OTHER_OPTIONS: readonly string[] =
  `attach blkio-weight blkio-weight-device cgroup-parent cidfile cpu-count
  cpu-percent cpu-period cpu-quota cpu-rt-period cpu-rt-runtime cpuset cpuset-cpus cpuset-mems detach-keys
  device-read-bps device-read-iops device-write-bps device-write-iops disable-content-trust health-start-interval help
  io-maxbandwidth io-maxiops isolation kernel-memory link-local-ip lxc-conf memory-swap memory-swappiness net-alias
  oom-kill-disable oom-score-adj platform quiet sig-proxy storage-opt volume-driver`.split(/\s+/);

/** The long names of all options of `docker run`. */
export const DOCKER_OPTION_NAMES: ReadonlySet<string> = new Set([
  ...TRANSLATIONS.keys(),
  ...REFUSALS.keys(),
  ...OTHER_OPTIONS,
]);
