/** What a backup says about its kubeadm cluster. Objects that the API server has encrypted are missing from it. */
import { z } from 'zod';
import type { StaticPods } from './static-pods.ts';

/** What a control-plane node passes on to a node that the backup does not know. */
export const nodeSettingsSchema = z.object({
  labels: z.record(z.string(), z.string()),
  annotations: z.record(z.string(), z.string()),
  taints: z.array(z.object({ key: z.string(), value: z.string(), effect: z.string() })),
});
export type NodeSettings = z.output<typeof nodeSettingsSchema>;

export interface BackedUpControlPlaneNode {
  readonly name: string;
  /** From the mirror pods, so they include what a user has edited in the manifests. */
  readonly pods: StaticPods;
  readonly settings: NodeSettings;
}

export interface BackedUpCluster {
  readonly revision: string;
  /** The UID of `kube-system`. */
  readonly uid: string | undefined;
  readonly isKubeadm: boolean;
  readonly kubernetesVersion: string | undefined;
  readonly etcdVersion: string;
  /** The certificates of the cluster's CA, as PEM. */
  readonly caBundle: string | undefined;
  /** kubeadm's ClusterConfiguration, as YAML. */
  readonly clusterConfiguration: string | undefined;
  readonly kubeletConfiguration: string | undefined;
  /** The URL at which nodes reach the API. */
  readonly server: string | undefined;
  readonly nodes: readonly string[];
  readonly controlPlane: readonly BackedUpControlPlaneNode[];
}

export const CONTROL_PLANE_ROLE = 'node-role.kubernetes.io/control-plane';

/** Leaves out what describes one machine, or its state at the time. */
export function inheritableSettings({ labels, annotations, taints }: NodeSettings): NodeSettings {
  const isOfMachine = (key: string): boolean =>
    /(^|\.)(kubernetes|k8s)\.io\//.test(key) && !/^node-role\.|exclude-from-external/.test(key);
  const only = (map: Record<string, string>, isKept: (key: string) => boolean): Record<string, string> =>
    Object.fromEntries(Object.entries(map).filter(([key]) => isKept(key)));
  return {
    labels: only(labels, (key) => !isOfMachine(key)),
    annotations: only(annotations, (key) => key.startsWith('kubeadm.')),
    taints: taints.filter(({ key }) => !isOfMachine(key)),
  };
}
