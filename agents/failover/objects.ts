/** The fields of nodes and pods that the failover agent uses. */
import { z } from 'zod';
import { SERVICE_LABEL, SERVING_READINESS_GATE } from '../../domain/discovery/values.ts';
import { TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';
import { isScratchPath } from '../../domain/zone/spec/host-paths.ts';

const labels = z.record(z.string(), z.string()).default({});
const conditions = z.array(z.object({ type: z.string(), status: z.string() })).default([]);

export const nodeSchema = z
  .object({ metadata: z.object({ name: z.string(), labels }), status: z.object({ conditions }) })
  .transform(({ metadata, status }) => ({
    ...metadata,
    /** The kubelet has stopped reporting. A kubelet that reports a fault still stops its own pods. */
    isUnreachable: status.conditions.some((one) => one.type === 'Ready' && one.status === 'Unknown'),
  }));
export type FailoverNode = z.output<typeof nodeSchema>;

const specSchema = z.object({
  readinessGates: z.array(z.object({ conditionType: z.string() })).default([]),
  containers: z.array(
    z.object({
      volumeMounts: z.array(z.object({ name: z.string(), readOnly: z.boolean().default(false) })).default([]),
    }),
  ),
  volumes: z
    .array(z.object({ name: z.string(), hostPath: z.object({ path: z.string() }).optional() }))
    .default([]),
});

/** On another node, such a pod would start with an empty folder, and its data would be split between two nodes. */
const keepsDataOnNode = ({ containers, volumes }: z.output<typeof specSchema>): boolean =>
  containers
    .flatMap(({ volumeMounts }) => volumeMounts.filter(({ readOnly }) => !readOnly))
    .some((mount) =>
      volumes.some(({ name, hostPath }) => name === mount.name && hostPath && !isScratchPath(hostPath.path)),
    );

export const podSchema = z
  .object({
    metadata: z.object({
      namespace: z.string(),
      name: z.string(),
      uid: z.string(),
      labels,
      deletionTimestamp: z.string().optional(),
      deletionGracePeriodSeconds: z.number().optional(),
    }),
    spec: specSchema,
    status: z.object({ conditions }),
  })
  .transform(({ metadata, spec, status }) => ({
    path: `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`,
    uid: metadata.uid,
    service: metadata.labels[SERVICE_LABEL] ?? '',
    /** A StatefulSet pod that can run on any node. Kubernetes replaces the pods of a Deployment by itself. */
    isMovable:
      !(TEMPLATE_HASH_LABEL in metadata.labels) &&
      spec.readinessGates.some(({ conditionType }) => conditionType === SERVING_READINESS_GATE) &&
      !keepsDataOnNode(spec),
    /** It was evicted or deleted, and only its kubelet's confirmation is missing. */
    awaitsKubelet: metadata.deletionTimestamp !== undefined && metadata.deletionGracePeriodSeconds !== 0,
    isUnschedulable: status.conditions.some((one) => one.type === 'PodScheduled' && one.status === 'False'),
  }));
export type FailoverPod = z.output<typeof podSchema>;
