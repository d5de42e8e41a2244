import { z } from 'zod';
import { operationInput, type OperationDefinition } from './definition.ts';

export const nodeRollOperations = {
  NodeRoll: {
    summary:
      "Drain the nodes of any cluster in turn, run the user's action for each, and check the node and the workloads before the next",
    // A Lease in the cluster keeps two rolls apart.
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    everyZone: true,
    // Only `zonewright node roll` can start it, because the commands and the kubeconfig stay in that process.
    shortInput: z.strictObject({}),

    input: operationInput.extend({
      /** The UID of the cluster's `kube-system` namespace. */
      cluster: z.string().regex(/^[\w-]{1,64}$/),
      /** The hash of the plan that the user's process has made. */
      plan: z.string().min(1),
      /** Completes the question "Approve plan 1a2b to …?". */
      action: z.string().max(500),
      soakMs: z.number().int().min(0),
      drainDeadlineMs: z.number().int().positive(),
      /** The limit of every other wait. */
      timeoutMs: z.number().int().positive(),
      window: z.string().optional(),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface NodeRollResult {
  /** How many nodes have had the action, and have passed their checks. */
  readonly rolled: number;
  /** The first of the nodes that left the cluster before their turn. */
  readonly gone: readonly string[];
  /** The first of the nodes that a user has chosen to skip. */
  readonly skipped: readonly string[];
  /** The first of the checks that a user has passed over, or that a killed command has lost. */
  readonly unchecked: readonly string[];
  /** The first of the workloads whose pods are now all on one node. */
  readonly onOneNode: readonly string[];
}

export interface NodeRollResults {
  readonly NodeRoll: NodeRollResult;
}

/** The workflow id of a cluster's roll. It also names the task queue that the user's process polls. */
export const nodeRollId = (cluster: string): string =>
  `node-roll-${cluster.replaceAll('-', '').slice(0, 12)}`;
