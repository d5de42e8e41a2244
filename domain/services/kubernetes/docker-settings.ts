/** The settings that only `docker_options` can make, and the fields of a pod that they become. */
import { escapeDollars } from '../spec/expansion.ts';

export interface DockerContainerSettings {
  entrypoint?: string;
  workingDir?: string;
  imagePullPolicy?: string;
  stdin?: true;
  tty?: true;
  /** The root file system is read-only. */
  readOnly?: true;
  /** The gid, if it differs from the uid. */
  group?: number;
  cpuLimit?: string;
  memoryRequest?: string;
  /** File systems in memory, by mount point. */
  tmpfs?: Readonly<Record<string, { readonly size?: string }>>;
  /** A shell command that tells whether the container is ready. */
  health?: {
    command: string;
    periodSeconds?: number;
    timeoutSeconds?: number;
    initialDelaySeconds?: number;
    failureThreshold?: number;
  };
}

/** Kubernetes has these only per pod, so the option of one container applies to all. */
export interface DockerPodSettings {
  labels?: Readonly<Record<string, string>>;
  annotations?: Readonly<Record<string, string>>;
  /** Supplementary gids. */
  groups?: readonly number[];
  sysctls?: Readonly<Record<string, string>>;
  stopSeconds?: number;
  hostAliases?: { readonly ip: string; readonly hostnames: readonly string[] }[];
  dns?: Readonly<Partial<Record<'nameservers' | 'searches' | 'options', readonly string[]>>>;
}

export const dockerContainerFields = ({
  entrypoint,
  workingDir,
  imagePullPolicy,
  stdin,
  tty,
}: DockerContainerSettings = {}) => ({
  ...(entrypoint === undefined ? {} : { command: [escapeDollars(entrypoint)] }),
  ...(workingDir === undefined ? {} : { workingDir }),
  ...(imagePullPolicy === undefined ? {} : { imagePullPolicy }),
  ...(stdin && { stdin }),
  ...(tty && { tty }),
});

/** The readiness probe of `--health-cmd`, with the defaults of the attribute `health`. */
export const commandProbe = ({ command, ...timing }: NonNullable<DockerContainerSettings['health']>) => ({
  exec: { command: ['/bin/sh', '-c', escapeDollars(command)] },
  periodSeconds: 2,
  timeoutSeconds: 2,
  failureThreshold: 3,
  ...timing,
});

export function dockerPodFields({ hostAliases, dns }: DockerPodSettings = {}) {
  const { nameservers = [], searches = [], options = [] } = dns ?? {};
  const named = options.map((option) => {
    const [name = '', value] = option.split(':');
    return { name, ...(value === undefined ? {} : { value }) };
  });
  return {
    ...(hostAliases && { hostAliases }),
    ...(dns && { dnsConfig: { nameservers, searches, options: named } }),
    // As in Docker, the servers replace the default ones. Kubernetes would append them.
    ...(nameservers.length === 0 ? {} : { dnsPolicy: 'None' }),
  };
}

/** The volumes and the mounts for the file systems in memory of the container at an index. */
export function tmpfsVolumes(index: number, { tmpfs = {} }: DockerContainerSettings = {}) {
  const all = Object.keys(tmpfs)
    .toSorted()
    .map((mountPath, at) => ({ name: `tmpfs-${index}-${at}`, mountPath, size: tmpfs[mountPath]?.size }));
  return {
    volumes: all.map(({ name, size }) => ({
      name,
      emptyDir: { medium: 'Memory', ...(size === undefined ? {} : { sizeLimit: size }) },
    })),
    mounts: all.map(({ name, mountPath }) => ({ name, mountPath, readOnly: false })),
  };
}
