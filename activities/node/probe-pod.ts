/** The short-lived pod with which a join and a node roll test a node's network. */
import type { CoreV1Api, V1Container, V1ObjectMeta, V1Pod, V1PodSpec } from '@kubernetes/client-node';
import { PROBE_POD_LABELS } from '../../domain/zone/kubernetes/pods.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';

export interface ProbePodParts {
  readonly metadata: Readonly<V1ObjectMeta>;
  /** Default: any node. */
  readonly node: string | undefined;
  /** The pod must end by itself, in case the process that has created it dies. */
  readonly spec: Partial<V1PodSpec> & { readonly activeDeadlineSeconds: number };
  readonly container: Readonly<V1Container>;
}

/** Drains and network policies recognise the pod by its labels. */
export const buildProbePod = ({ metadata, node, spec, container }: ProbePodParts): V1Pod => ({
  metadata: { ...metadata, labels: { ...PROBE_POD_LABELS, ...metadata.labels } },
  spec: {
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 0,
    automountServiceAccountToken: false,
    // A node that is selected by name may still have the joining taint, and has those of its pool.
    ...(node === undefined ? {} : { nodeName: node, tolerations: [{ operator: 'Exists' }] }),
    ...spec,
    containers: [
      { imagePullPolicy: 'IfNotPresent', terminationMessagePolicy: 'FallbackToLogsOnError', ...container },
    ],
  },
});

export async function deleteProbePod(
  core: CoreV1Api,
  pod: { readonly name: string; readonly namespace: string },
): Promise<void> {
  await undefinedIf404(core.deleteNamespacedPod({ ...pod, gracePeriodSeconds: 0 }));
}
