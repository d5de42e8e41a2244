import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { setTimeout as sleep } from 'node:timers/promises';
import type { InputWithZoneLockLease } from '../../activities/runtime/wrappers.ts';
import { createActivitiesForResourceKind } from '../../activities/runtime/handler-activities.ts';
import type { FoundResource } from '../../activities/cloud/aws/found.ts';
import type {
  HandlerSettings,
  ResourceHandler,
  HandlerInput,
} from '../../activities/runtime/handler-types.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import type { Kind, PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';

export interface Attempt {
  readonly attempt?: number;
  /** The details of the previous attempt's last heartbeat. */
  readonly heartbeatDetails?: unknown;
  /** Milliseconds since the activity was first scheduled. */
  readonly age?: number;
  readonly onHeartbeat?: (details: unknown) => void;
}

export const SETTINGS = { consistencyWindowMs: 300, pollMs: 50, dns: new DnsLookup() };

/** Runs a function as one activity attempt. */
export function inActivity<R>(run: () => Promise<R>, attempt: Attempt = {}): Promise<R> {
  const scheduled = Date.now() - (attempt.age ?? 0);
  const environment = new MockActivityEnvironment(
    {
      attempt: attempt.attempt ?? 1,
      heartbeatDetails: attempt.heartbeatDetails,
      scheduledTimestampMs: scheduled,
      currentAttemptScheduledTimestampMs: Date.now(),
    },
    // Many tests expect failures, so do not log them.
    { logger: new DefaultLogger('ERROR') },
  );
  if (attempt.onHeartbeat) environment.on('heartbeat', attempt.onHeartbeat);
  return environment.run(run);
}

/** Allows every mutation. Lease checks have their own tests. */
const allowAll = () => () => Promise.resolve();

/** Wraps the four activities of a resource kind so that each call runs one attempt. */
export function handlerRunner<K extends Kind>(
  kind: K,
  effect: ResourceHandler<PlanOf<K>, RefOf<K>>,
  settings: HandlerSettings = SETTINGS,
) {
  type Input = HandlerInput<K> & Partial<InputWithZoneLockLease>;
  const activities = createActivitiesForResourceKind(kind, effect, {
    permits: allowAll,
    ...settings,
  }) as Record<string, (input: HandlerInput<K> & InputWithZoneLockLease) => Promise<unknown>>;
  const call = (verb: string) => async (input: Input, attempt?: Attempt) =>
    inActivity(async () => activities[`${kind}.${verb}`]?.({ lease: { none: 'test' }, ...input }), attempt);
  return {
    create: call('create') as (input: Input, attempt?: Attempt) => Promise<RefOf<K>>,
    delete: call('delete') as (input: Input, attempt?: Attempt) => Promise<void>,
    describe: call('describe') as (
      input: Input,
      attempt?: Attempt,
    ) => Promise<readonly FoundResource<RefOf<K>>[]>,
    ready: call('ready') as (input: Input, attempt?: Attempt) => Promise<void>,
    /** The raw handler, without adoption. Tests call it to simulate a request whose response was lost. */
    effect,
  };
}

let steps = 0;

/** Returns a step owner with a unique operation id. */
export const uniqueOwner = (step = 'step'): Owner => {
  steps += 1;
  return {
    environment: 'prod.example.com',
    zone: 'zone03',
    operation: `create-${process.pid}-${steps}`,
    step,
    incarnation: 1,
    name: `zone03.prod.example.com-${step}`,
  };
};

/** Retries a call until it succeeds or fails with a non-retryable error, as Temporal would. */
export async function retryActivity<R>(call: (attempt: number) => Promise<R>): Promise<R> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call(attempt);
    } catch (error) {
      const { type, nonRetryable } = error as { type?: string; nonRetryable?: boolean };
      if (type === undefined || nonRetryable || attempt === 200) throw error;
      await sleep(SETTINGS.pollMs);
    }
  }
}

export const deleteUntilGone = <I>(
  remove: (input: I, attempt?: Attempt) => Promise<void>,
  input: I,
): Promise<void> => retryActivity((attempt) => remove(input, { attempt }));

/** The activities of any resource kind. */
export interface HandlerRunner {
  readonly create: (input: HandlerInput, attempt: unknown) => Promise<{ readonly id: string }>;
  readonly delete: (input: HandlerInput) => Promise<void>;
  readonly describe: (input: HandlerInput) => Promise<readonly { readonly ref: { readonly id: string } }[]>;
}

/** Retries `create` as Temporal does, passing each attempt the last heartbeat's details and the activity's age. */
export function createWithRetries(
  runner: HandlerRunner,
  input: HandlerInput,
): Promise<{ readonly id: string }> {
  const began = Date.now();
  let heartbeatDetails: unknown;
  const onHeartbeat = (details: unknown) => (heartbeatDetails = details);
  return retryActivity((attempt) =>
    runner.create(input, { attempt, heartbeatDetails, age: Date.now() - began, onHeartbeat }),
  );
}
