import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** Taints a node whose machine is down, so that Kubernetes deletes its pods without waiting for the kubelet. */
export const nodeOutOfService = defineResourceKind({
  kind: 'node-out-of-service',
  noun: 'out-of-service taint of a node',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
  }),
  /** `id` is the uid of the Node object. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});

/**
 * The Kubernetes taint for a node that has shut down non-gracefully:
 * https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown
 */
export const OUT_OF_SERVICE_TAINT = 'node.kubernetes.io/out-of-service';
