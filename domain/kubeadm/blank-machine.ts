/** How a blank machine becomes the only control-plane node of a backed-up cluster. */
import { parse, stringify } from 'yaml';
import { z } from 'zod';
import type { BackedUpCluster } from './backed-up-cluster.ts';
import {
  COMPONENTS,
  flagOf,
  hostInUrl,
  hostPathOf,
  memberOfPod,
  staticPodSchema,
  type EtcdMember,
  type StaticPod,
} from './static-pods.ts';

export const blankMachineSchema = z.object({
  address: z.string(),
  /** The addresses of the backup's control-plane nodes, except this machine's. */
  formerAddresses: z.array(z.string()),
  /** The file for kubeadm's `--config`. */
  configuration: z.string(),
  pkiFolder: z.string(),
  /** The static pods as the backup has them, with this machine's address. */
  pods: z.partialRecord(z.enum(COMPONENTS), staticPodSchema),
  /** The URL at which the other nodes reach the API, before and after the restore. */
  formerServer: z.string(),
  server: z.string(),
});
export type BlankMachine = z.output<typeof blankMachineSchema>;

const clusterConfigurationSchema = z.object({
  apiVersion: z.string(),
  certificatesDir: z.string().default('/etc/kubernetes/pki'),
  etcd: z.object({ local: z.object({ dataDir: z.string() }).optional() }),
});

export const controlPlaneAddresses = ({ controlPlane }: BackedUpCluster): string[] =>
  controlPlane.flatMap(({ pods }) => flagOf(pods['kube-apiserver'], 'advertise-address') ?? []);

/** etcd can have a network interface of its own. */
const etcdAddresses = ({ controlPlane }: BackedUpCluster): string[] =>
  controlPlane.flatMap(({ pods }) => {
    const { peerUrl = '', clientUrl = '' } = memberOfPod(pods.etcd) ?? {};
    return [peerUrl, clientUrl].flatMap((url) => /(?<=\/\/)[\d.]+(?=:)|(?<=\[).+(?=\])/.exec(url)?.[0] ?? []);
  });

export const withNewAddress = (
  text: string,
  { address, formerAddresses }: Pick<BlankMachine, 'address' | 'formerAddresses'>,
): string =>
  formerAddresses.reduce((result, former) => {
    const digit = former.includes(':') ? '[\\da-f:]' : '[\\d.]';
    return result.replace(
      new RegExp(`(?<!${digit})${former.replaceAll('.', '\\.')}(?!${digit})`, 'g'),
      address,
    );
  }, text);

export interface BlankMachinePlan {
  readonly machine: BlankMachine;
  readonly member: EtcdMember;
  readonly dataDir: string;
}

/** Returns `undefined` if the cluster has an external etcd. */
export function planBlankMachine(
  cluster: BackedUpCluster & { readonly clusterConfiguration: string; readonly kubeletConfiguration: string },
  name: string,
  address: string,
): BlankMachinePlan | undefined {
  const { apiVersion, certificatesDir, etcd } = clusterConfigurationSchema.parse(
    parse(cluster.clusterConfiguration),
  );
  if (etcd.local === undefined) return undefined;
  const formerAddresses = [...new Set([...controlPlaneAddresses(cluster), ...etcdAddresses(cluster)])].filter(
    (one) => one !== address,
  );
  const moved = (text: string): string => withNewAddress(text, { address, formerAddresses });
  const { pods = {} } =
    cluster.controlPlane.find((one) => one.name === name) ?? cluster.controlPlane[0] ?? {};
  const bindPort = Number(flagOf(pods['kube-apiserver'], 'secure-port') ?? 6443);
  const init = {
    apiVersion,
    kind: 'InitConfiguration',
    localAPIEndpoint: { advertiseAddress: address, bindPort },
    nodeRegistration: { name },
  };
  const host = hostInUrl(address);
  const formerServer = cluster.server ?? `https://${host}:${bindPort}`;
  return {
    member: { name, peerUrl: `https://${host}:2380`, clientUrl: `https://${host}:2379` },
    dataDir: (pods.etcd && hostPathOf(pods.etcd, flagOf(pods.etcd, 'data-dir') ?? '')) ?? etcd.local.dataDir,
    machine: {
      address,
      formerAddresses,
      configuration: [
        stringify(init),
        moved(cluster.clusterConfiguration),
        cluster.kubeletConfiguration,
      ].join('\n---\n'),
      pkiFolder: certificatesDir,
      pods: Object.fromEntries(
        Object.entries(pods).map(([component, pod]) => [
          component,
          { ...pod, command: pod.command.map(moved) },
        ]),
      ),
      formerServer,
      server: moved(formerServer),
    },
  };
}

/** Below the folder of certificates. kubeadm cannot create these again. */
export const SAVED_KEYS: readonly string[] = [
  ...['ca', 'front-proxy-ca', 'etcd/ca'].flatMap((name) => [`${name}.crt`, `${name}.key`]),
  'sa.key',
  'sa.pub',
];

/** Below the same folder. They can name the lost machine or have expired, so kubeadm issues them again. */
export const ISSUED_CERTIFICATES: readonly string[] = [
  'apiserver',
  'apiserver-etcd-client',
  'apiserver-kubelet-client',
  'front-proxy-client',
  'etcd/server',
  'etcd/peer',
  'etcd/healthcheck-client',
].flatMap((name) => [`${name}.crt`, `${name}.key`]);

export const KUBECONFIGS: readonly string[] = [
  'admin',
  'super-admin',
  'kubelet',
  'controller-manager',
  'scheduler',
].map((name) => `/etc/kubernetes/${name}.conf`);

/** The files that the user must have put back: the CAs, and those that a flag names, such as an encryption configuration. */
export function neededFiles({ pkiFolder, pods }: BlankMachine): string[] {
  const inPki = (name: string): string => `${pkiFolder}/${name}`;
  const written = new Set([...ISSUED_CERTIFICATES.map(inPki), ...KUBECONFIGS]);
  const named = Object.values(pods).flatMap((pod) =>
    pod.command.flatMap((word) => {
      const [, path] = /^--[\w-]*(?:config|file)=(\/.*)/.exec(word) ?? [];
      return (path && hostPathOf(pod, path)) ?? [];
    }),
  );
  return [...new Set([...SAVED_KEYS.map(inPki), ...named])].filter((file) => !written.has(file));
}

interface PodManifest {
  spec: {
    containers: [{ image: string; command: string[]; volumeMounts: { mountPath: string }[] }];
    volumes: object[];
  };
}

/** Gives a manifest that kubeadm has written the image, the flags and the host paths that the backup has. */
export function withBackedUpSettings(text: string, pod: StaticPod): string {
  const manifest = parse(text) as PodManifest;
  const [container] = manifest.spec.containers;
  const isMembership = (word: string): boolean => /^--(name|initial-[\w-]+|etcd-servers)=/.test(word);
  container.image = pod.image;
  container.command = [
    ...pod.command.filter((word) => !isMembership(word)),
    ...container.command.filter(isMembership),
  ];
  // The others are the distribution's folders of CA certificates, which kubeadm has looked for on this machine.
  const own = pod.mounts.filter(({ name }) => !/ca-cert|^etc-pki/.test(name));
  const isReplaced = (one: object): boolean => own.some(({ name }) => 'name' in one && one.name === name);
  container.volumeMounts = [
    ...container.volumeMounts.filter((one) => !isReplaced(one)),
    ...own.map(({ name, mountPath, readOnly }) => ({ name, mountPath, readOnly })),
  ];
  manifest.spec.volumes = [
    ...manifest.spec.volumes.filter((one) => !isReplaced(one)),
    ...[...new Map(own.map((one) => [one.name, one])).values()].map(({ name, hostPath: path, type }) => ({
      name,
      hostPath: { path, type },
    })),
  ];
  return stringify(manifest, { version: '1.1' });
}
