/** The static pods of a kubeadm control plane, as their manifests or their mirror pods describe them. */
import { parse } from 'yaml';
import { z } from 'zod';

export const COMPONENTS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] as const;
export type Component = (typeof COMPONENTS)[number];

export const staticPodSchema = z.object({
  image: z.string(),
  /** The program and its arguments. */
  command: z.array(z.string()),
  mounts: z.array(
    z.object({
      name: z.string(),
      hostPath: z.string(),
      /** The type of the host path, such as `DirectoryOrCreate`. */
      type: z.string(),
      mountPath: z.string(),
      readOnly: z.boolean(),
    }),
  ),
});
export type StaticPod = z.output<typeof staticPodSchema>;
export type StaticPods = Partial<Record<Component, StaticPod>>;

const containerSchema = z.object({
  image: z.string(),
  command: z.array(z.string()).default([]),
  args: z.array(z.string()).default([]),
  volumeMounts: z
    .array(z.object({ name: z.string(), mountPath: z.string(), readOnly: z.boolean().default(false) }))
    .default([]),
});
const hostPathSchema = z.object({ path: z.string(), type: z.string().default('') });
const manifestSchema = z.object({
  metadata: z.object({ name: z.enum(COMPONENTS) }),
  spec: z.object({
    containers: z.tuple([containerSchema], z.unknown()),
    volumes: z.array(z.object({ name: z.string(), hostPath: hostPathSchema.optional() })).default([]),
  }),
});

function parseOrNothing(text: string): unknown {
  try {
    return parse(text, { logLevel: 'error' });
  } catch {
    return undefined;
  }
}

/** Returns `undefined` for any other file in the kubelet's folder of manifests. */
export function readStaticPod(text: string): { component: Component; pod: StaticPod } | undefined {
  const { data } = manifestSchema.safeParse(parseOrNothing(text));
  if (data === undefined) return undefined;
  const [{ image, command, args, volumeMounts }] = data.spec.containers;
  const mounts = volumeMounts.flatMap((mount) => {
    const { hostPath } = data.spec.volumes.find(({ name }) => name === mount.name) ?? {};
    return hostPath ? { ...mount, hostPath: hostPath.path, type: hostPath.type } : [];
  });
  return { component: data.metadata.name, pod: { image, command: [...command, ...args], mounts } };
}

/** The last value of `--name=value` or `--name value`. */
export function flagOf(pod: Pick<StaticPod, 'command'> | undefined, name: string): string | undefined {
  const { command = [] } = pod ?? {};
  const at = command.findLastIndex((word) => word === `--${name}` || word.startsWith(`--${name}=`));
  if (at === -1) return undefined;
  return command[at] === `--${name}` ? command[at + 1] : command[at]?.slice(name.length + 3);
}

/** Where a path in the pod's container is on the machine. `undefined` if it belongs to the image. */
export function hostPathOf({ mounts }: StaticPod, path: string): string | undefined {
  const withoutSlash = (folder: string): string => folder.replace(/\/$/, '');
  const [mount] = mounts
    .filter(({ mountPath }) => `${path}/`.startsWith(`${withoutSlash(mountPath)}/`))
    .toSorted((a, b) => b.mountPath.length - a.mountPath.length);
  return mount && withoutSlash(mount.hostPath) + path.slice(withoutSlash(mount.mountPath).length);
}

/** The version in an image's tag, such as `3.5.21` in `etcd:3.5.21-0`. */
export const versionOfImage = (pod: StaticPod | undefined): string | undefined =>
  /:v?(\d+\.\d+\.\d+)[^/]*$/.exec(pod?.image ?? '')?.[1];

export const etcdMemberSchema = z.object({ name: z.string(), peerUrl: z.string(), clientUrl: z.string() });
export type EtcdMember = z.output<typeof etcdMemberSchema>;

const firstUrl = (urls: string | undefined): string | undefined => urls?.split(',')[0];

export const memberOfPod = (etcd: StaticPod | undefined): EtcdMember | undefined =>
  etcdMemberSchema.safeParse({
    name: flagOf(etcd, 'name'),
    peerUrl: firstUrl(flagOf(etcd, 'initial-advertise-peer-urls')),
    clientUrl: firstUrl(flagOf(etcd, 'advertise-client-urls')),
  }).data;

/** The members that etcd had when this one joined it. */
export const initialMembersOf = (etcd: StaticPod): EtcdMember[] =>
  [...(flagOf(etcd, 'initial-cluster') ?? '').matchAll(/([^,=]+)=([^,]+)/g)].map(
    ([, name = '', peerUrl = '']) => ({ name, peerUrl, clientUrl: peerUrl.replace(/:\d+$/, ':2379') }),
  );

export const hostInUrl = (address: string): string => (address.includes(':') ? `[${address}]` : address);

/** The URL of one API server, past any load balancer. */
export const serverOfPod = (apiServer: StaticPod | undefined): string =>
  `https://${hostInUrl(flagOf(apiServer, 'advertise-address') ?? '127.0.0.1')}:${flagOf(apiServer, 'secure-port') ?? 6443}`;
