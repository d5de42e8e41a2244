/** The progress of a roll, which is kept in a ConfigMap of the cluster so that any computer can continue it. */
import { z } from 'zod';
import { sha256Hex } from '../hash.ts';
import { workloadBaselineSchema } from '../zone/kubernetes/workload-baseline.ts';

/** The name of the ConfigMap and of the Lease. */
export const ROLL_OBJECT = { namespace: 'kube-system', name: 'zonewright-node-roll' } as const;

/** Set together with a cordon, so that a roll never lifts another user's cordon. */
export const CORDONED_BY_ROLL = 'zonewright.dev/cordoned-by-roll';

/** `started` is written before the action runs. It stays if the action's outcome is never learnt. */
const STAGES = [
  'chosen',
  'cordoned',
  'drained',
  'started',
  'failed',
  'ended',
  'returned',
  'uncordoned',
] as const;
export type Stage = (typeof STAGES)[number];

export const hasReached = (stage: Stage, other: Stage): boolean =>
  STAGES.indexOf(stage) >= STAGES.indexOf(other);

const plannedNodeSchema = z.looseObject({
  name: z.string(),
  /** A short hash of the node's machine id and system UUID. */
  machine: z.string(),
  isControlPlane: z.literal(true).optional(),
});
export type PlannedNode = z.output<typeof plannedNodeSchema>;

const activeNodeSchema = plannedNodeSchema.extend({
  stage: z.enum(STAGES),
  /** How the action has failed. */
  failure: z.string().optional(),
  /** The Lease's holder that has started the action. */
  startedBy: z.string().optional(),
  /** The action's process, which can outlive the command. */
  process: z.looseObject({ host: z.string(), pid: z.number() }).optional(),
  /** The machines that joined between the start of the batch and the action, as an autoscaler's do during a drain. */
  laterMachines: z.array(z.string()).optional(),
  /** The boot id when the action last started. Absent if it never has. */
  bootId: z.string().optional(),
  /** The short ids of the containers of DaemonSets and static pods when the action started. */
  containers: z.array(z.string()).optional(),
  /** The DaemonSets and static pods that were not ready even then. */
  unready: z.array(z.string()).optional(),
  /** The node that came back, which can be a replacement. */
  returned: z.looseObject({ name: z.string() }).optional(),
});
export type ActiveNode = z.output<typeof activeNodeSchema>;

/** What makes two commands the same roll. It leaves out paths, which differ between computers. */
const intentSchema = z.looseObject({ selection: z.string(), run: z.string(), expect: z.string() });
export type RollIntent = z.output<typeof intentSchema>;

export const rollRecordSchema = z.looseObject({
  format: z.literal(1),
  intent: intentSchema,
  startedAt: z.string(),
  startedBy: z.string(),
  /** The Lease's holder that may change the record. */
  holder: z.string(),
  probe: z.looseObject({ image: z.string(), namespace: z.string() }),
  /** In their order. */
  pending: z.array(plannedNodeSchema),
  active: z.array(activeNodeSchema),
  rolled: z.number().int(),
  gone: z.array(z.string()),
  skipped: z.array(z.string()),
  /** The skipped nodes, or their replacements, whose cordons are now the user's. */
  leftCordoned: z.array(z.string()).optional(),
  unchecked: z.array(z.string()),
  /** The workloads that the first plan has announced as down, as `shortName`s. A later plan can add those that the roll has weakened. */
  mayStop: z.array(z.string()).optional(),
  /** The machines that the cluster had before the batch. None of them can be a replacement. */
  machines: z.array(z.string()),
  baseline: workloadBaselineSchema.optional(),
  /** The topic of the question at which the roll has stopped. `--answer` answers no other. */
  question: z.string().optional(),
});
export type RollRecord = z.output<typeof rollRecordSchema>;

/** Keeps the record of a large cluster within the size of a ConfigMap. */
export const shortName = (name: string): string => sha256Hex(name).slice(0, 8);

export const withoutNode = (record: RollRecord, name: string): RollRecord => ({
  ...record,
  pending: record.pending.filter((one) => one.name !== name),
  active: record.active.filter((one) => one.name !== name),
});

/** False until a batch has begun, or the roll has asked a question. */
export const hasProgress = ({ machines, skipped, question }: RollRecord): boolean =>
  machines.length + skipped.length > 0 || question !== undefined;

/** A question's id ends with a hash of what it is about, which is the same in a later operation. */
export const questionIdOf = (unique: string, topic: string): string => `${unique}-${shortName(topic)}`;
export const topicOfQuestion = (id: string): string | undefined => /-\d+-([\da-f]{8})$/.exec(id)?.[1];

/** The first node and each control-plane node go alone. */
export function nextBatch({ pending, rolled }: RollRecord, batchSize: number): PlannedNode[] {
  const [first] = pending;
  if (first === undefined || first.isControlPlane || rolled === 0) return pending.slice(0, 1);
  return pending.filter(({ isControlPlane }) => !isControlPlane).slice(0, batchSize);
}
