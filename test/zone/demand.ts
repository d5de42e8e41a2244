/** Pools and Deployments for the tests of autoscaling. */
import { adminKubeconfig, inside, type Machine } from '../system/machines.ts';

/** A pool from zero that runs only the pods that ask for it by name. */
export const dedicatedPool = (name: string, settings: object) => ({
  min: 0,
  scaleDownAfterSeconds: 15,
  labels: { pool: name },
  taints: [`pool=${name}:NoSchedule`],
  ...settings,
});

/** The manifest of a Deployment for such a pool. */
export function deploymentFor(
  pool: string,
  name: string,
  { replicas = 1, cpu = '100m', nodeSelector = {}, ...spec } = {},
) {
  const labels = { app: name };
  const container = {
    name,
    image: 'zonewright.dev/busybox:1',
    args: ['sleep', '86400'],
    resources: { requests: { cpu } },
  };
  const pod = {
    containers: [container],
    terminationGracePeriodSeconds: 0,
    nodeSelector: { pool, ...nodeSelector },
    tolerations: [{ key: 'pool', value: pool }],
    ...spec,
  };
  return JSON.stringify({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, labels: { pool } },
    spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } },
  });
}

/** An affinity or anti-affinity to the nodes of a Deployment. */
export const nodesOfApp = (app: string) => ({
  requiredDuringSchedulingIgnoredDuringExecution: [
    { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app } } },
  ],
});

export const applyOn = async (border: Machine, manifest: string) =>
  inside(
    border,
    'sh',
    '-c',
    'echo "$0" | kubectl --kubeconfig "$1" apply -f -',
    manifest,
    await adminKubeconfig(border),
  );
