import type { z } from 'zod';
import { environmentOperations, type EnvironmentResults } from './operations/environment.ts';
import { etcdOperations, type EtcdResults } from './operations/etcd.ts';
import { imageOperations, type ImageResults } from './operations/image.ts';
import { nodeOperations, type NodeResults } from './operations/node.ts';
import { nodeRollOperations, type NodeRollResults } from './operations/node-roll.ts';
import { objectOperations, type ObjectResults } from './operations/objects.ts';
import type { OperationInput } from './operations/definition.ts';
import { pkiOperations, type PkiResults } from './operations/pki.ts';
import { recoveryOperations, type RecoveryResults } from './operations/recovery.ts';
import { servicesOperations, type ServicesResults } from './operations/services.ts';
import { zoneOperations, type ZoneResults } from './operations/zone.ts';

/** Every operation, by its workflow type. */
export const operations = {
  ...imageOperations,
  ...zoneOperations,
  ...nodeOperations,
  ...nodeRollOperations,
  ...servicesOperations,
  ...etcdOperations,
  ...objectOperations,
  ...pkiOperations,
  ...recoveryOperations,
  ...environmentOperations,
} as const;

export type OperationType = keyof typeof operations;

/** The input that starts an operation. Fields with defaults are optional. */
export type StartInput<T extends OperationType> = z.input<(typeof operations)[T]['input']>;
/** The parsed input, as the workflow sees it. */
export type InputOf<T extends OperationType> = z.output<(typeof operations)[T]['input']>;

type Results = ImageResults &
  ZoneResults &
  NodeResults &
  NodeRollResults &
  ServicesResults &
  EtcdResults &
  ObjectResults &
  PkiResults &
  RecoveryResults &
  EnvironmentResults;
/** What an operation's workflow returns. */
export type OperationResult<T extends OperationType> = Results[T];

/** The short input, as a user writes it. */
export type ShortInput<T extends OperationType> = z.input<(typeof operations)[T]['shortInput']>;
/** A validated short input, with its defaults. */
export type ParsedShortInput<T extends OperationType> = z.output<(typeof operations)[T]['shortInput']>;

/** A child operation, described as it would be started on its own. Plain JSON. */
export type ChildOperation = { readonly [T in OperationType]: ChildOperationOf<T> }[OperationType];

interface ChildOperationOf<T extends OperationType> {
  readonly type: T;
  /** The workflow id. It is the same as if a user had started the operation, so the two cannot run at once. */
  readonly id: string;
  /** A short description, such as `create zone04`. */
  readonly what: string;
  readonly input: Omit<StartInput<T>, Exclude<keyof OperationInput, 'approvedPlan'>>;
}
