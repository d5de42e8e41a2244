import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { WorkflowNotFoundError, type Client, type WorkflowExecutionInfo } from '@temporalio/client';
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import {
  decode,
  visit,
  walkGetWorkflowExecutionHistoryResponse,
} from '@temporalio/common/lib/internal-non-workflow/index.js';
import type { temporal } from '@temporalio/proto';
import { z } from 'zod';
import type { InterruptedOperation } from '../../domain/operations/terminated.ts';
import type { ContinueAsNewStatus, StepView } from '../../domain/explain.ts';
import { operationFolder, continueAsNewStateName } from '../../domain/store/operation-text.ts';
import { firstRunIdOf, operationIdOfRun, workflowIdOf } from '../../domain/operations/operation-id.ts';
import type { OperationInput } from '../../domain/operations/definition.ts';
import { reasonSuffix } from '../../domain/text/actors.ts';
import { printable } from '../../domain/text/printable.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import { visibilityEqualsCondition } from '../../domain/text/visibility-query.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { isAlreadyExists } from '../cloud/aws/errors.ts';
import { putObject, readObject } from '../cloud/store/objects.ts';
import { indexOperationRecord } from '../cloud/store/operation-index.ts';
import { readAllTextPagesOrThrow, planStore } from '../cloud/store/plans.ts';
import type { ResourceHandlers } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { getOperationLiveness } from '../lock/operation-liveness.ts';
import { INSTALLATION_ID_PREFIX } from '../../domain/control-plane/installation.ts';

const QUERY = `${SEARCH_ATTRIBUTES.operation} IS NOT NULL AND (ExecutionStatus = 'Terminated' OR ExecutionStatus = 'TimedOut')`;

interface CleanUpInput {
  readonly most: number;
  readonly environment: string;
}

/** Writes the final records of operations that were terminated or timed out before they could write their own. */
export const cleanUpMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  handlers: OutermostHandlers,
  temporal: Client,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => {
  /** Reconstructs the operation's record from its history. An existing record is never overwritten. */
  async function writeRecord(
    { operation, workflowId, type, outcome, endedAt }: InterruptedOperation,
    runId: string,
  ) {
    const signal = Context.current().cancellationSignal;
    const name = { bucket, key: `${operationFolder(operation)}1.json` };
    if (await readObject(s3, name, signal)) return;
    const history = await fetchDecodedHistory(temporal, workflowId, runId);
    const { earlier, ...input } = inputIn(history);
    const began = new Date(Number(history[0]?.eventTime?.seconds ?? 0) * 1_000).toISOString();
    const startedAt = earlier?.startedAt ?? began;
    const { decisions, steps } = await pastOf(operation, earlier);
    const content = {
      operation,
      workflowId,
      type,
      input,
      startedAt,
      endedAt,
      outcome,
      error: endIn(history),
      decisions,
      steps: [...steps, ...stepsIn(history)],
    };
    // The index comes first, because a retry stops as soon as it finds the record.
    await indexOperationRecord(
      s3,
      bucket,
      { operation, number: 1, endedAt: new Date(endedAt ?? Date.now()) },
      signal,
    );
    try {
      await putObject(
        s3,
        name,
        JSON.stringify(content),
        { ifNew: true },
        { signal, metadata: FORMAT_METADATA },
      );
    } catch (error) {
      if (!isAlreadyExists(error)) throw error;
    }
  }

  /** Reads the decisions and steps that the operation's earlier runs stored. */
  async function pastOf(
    operation: string,
    earlier: OperationInput['earlier'],
  ): Promise<Pick<ContinueAsNewStatus, 'decisions' | 'steps'>> {
    if (earlier === undefined) return { decisions: [], steps: [] };
    const text = { operation, of: continueAsNewStateName(earlier.runs) };
    const signal = Context.current().cancellationSignal;
    const left = await readAllTextPagesOrThrow(planStore(s3, bucket), text, earlier.pages, signal);
    return (JSON.parse(left) as { readonly account: ContinueAsNewStatus }).account;
  }

  return {
    /**
     * Writes missing operation records. Returns the interrupted operations, newest first, followed by operations that
     * left resources behind but are no longer known to Temporal.
     */
    'records.complete': asActivity(
      'write missing operation records',
      async ({ most, environment }: CleanUpInput): Promise<readonly InterruptedOperation[]> => {
        const found: InterruptedOperation[] = [];
        for await (const info of temporal.workflow.list({ query: QUERY })) {
          const one = cutOffOf(info);
          if (await isRunning(temporal, info)) continue; // it was reset and is running again
          await writeRecord(one, info.runId);
          found.push(one);
          if (found.length === most) return found;
        }
        const signal = Context.current().cancellationSignal;
        const others = await findExpiredOpsWithLeftovers(
          handlers,
          temporal,
          { s3, bucket, environment },
          signal,
        );
        return [...found, ...others].slice(0, most);
      },
    ),
  };
};

function cutOffOf(info: WorkflowExecutionInfo): InterruptedOperation {
  const [zone] = info.searchAttributes[SEARCH_ATTRIBUTES.zone] ?? [];
  return {
    operation: operationIdOfRun(info),
    workflowId: info.workflowId,
    type: info.type,
    ...(zone === undefined ? {} : { zone: String(zone) }),
    outcome: info.status.name === 'TERMINATED' ? 'terminated' : 'timed out',
    endedAt: (info.closeTime ?? new Date()).toISOString(),
  };
}

async function isRunning(temporal: Client, info: WorkflowExecutionInfo): Promise<boolean> {
  const { operation, workflowId, type } = cutOffOf(info);
  const holder = { operation, workflowId, firstRunId: firstRunIdOf(info), type };
  return (await getOperationLiveness(temporal, [holder])).get(operation) === 'at work';
}

/**
 * Handlers for the resources that an operation without a zone (an image bake) creates first and deletes
 * last, so one of them exists whenever the operation has left anything behind.
 */
export type OutermostHandlers = Pick<ResourceHandlers, 'vpc' | 'subnet' | 'security-group' | 'role'>;

interface SearchScope {
  readonly s3: S3Client;
  readonly bucket: string;
  readonly environment: string;
}

/** Finds operations that left resources outside any zone and are no longer known to Temporal. */
async function findExpiredOpsWithLeftovers(
  handlers: OutermostHandlers,
  temporal: Client,
  where: SearchScope,
  signal: AbortSignal,
): Promise<InterruptedOperation[]> {
  const { environment } = where;
  const left = await Promise.all(
    Object.values(handlers).map(({ leftovers }) =>
      leftovers === 'with its parent' ? [] : leftovers({ environment }, { signal }),
    ),
  );
  const mine = left
    .flat()
    .filter(({ zone, operation }) => zone === undefined && !operation?.startsWith(INSTALLATION_ID_PREFIX));
  const found: InterruptedOperation[] = [];
  for (const operation of new Set(mine.flatMap((one) => one.operation ?? [])))
    if (!(await isKnown(temporal, operation)))
      found.push(await readRecordedOutcome(where, operation, signal));
  return found;
}

/** True if Temporal has a workflow run of the operation. Tries the latest run first, then searches older ones. */
async function isKnown(temporal: Client, operation: string): Promise<boolean> {
  const workflowId = workflowIdOf(operation);
  try {
    if (operationIdOfRun(await temporal.workflow.getHandle(workflowId).describe()) === operation) return true;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
  for await (const run of temporal.workflow.list({
    query: visibilityEqualsCondition('WorkflowId', workflowId),
  }))
    if (operationIdOfRun(run) === operation) return true;
  return false;
}

const endingSchema = z.object({ type: z.string(), outcome: z.string() });

/**
 * Reads an operation's outcome from its record in the zone store. Without a readable record the outcome is `unknown`,
 * because the operation might still be running on another Temporal server.
 */
export async function readRecordedOutcome(
  { s3, bucket }: SearchScope,
  operation: string,
  signal: AbortSignal,
): Promise<InterruptedOperation> {
  const key = `${operationFolder(operation)}1.json`;
  const reading = readObject(s3, { bucket, key }, signal).then(
    (object) => object && parseStoredJsonText(endingSchema, object.text, `record "${key}"`),
  );
  const ending = await skipUnreadable(reading, ({ message }) => Context.current().log.warn(message));
  const about = { operation, workflowId: workflowIdOf(operation) };
  if (ending === undefined) return { ...about, type: 'unknown', outcome: 'unknown' };
  return { ...about, type: ending.type, outcome: ending.outcome === 'kept' ? 'kept' : 'forgotten' };
}

// The helpers below reconstruct the record of an interrupted operation from its workflow history.

type Event = temporal.api.history.v1.IHistoryEvent;
type Payloads = temporal.api.common.v1.IPayloads | null | undefined;

/** Fetches a run's events, and applies the client's codec to their payloads, which `fetchHistory` does not. */
async function fetchDecodedHistory(client: Client, workflowId: string, runId: string): Promise<Event[]> {
  const history = await client.workflow.getHandle(workflowId, runId).fetchHistory();
  const { payloadCodecs } = client.options.loadedDataConverter;
  await visit({ history }, walkGetWorkflowExecutionHistoryResponse, {
    transformPayloads: (payloads) => decode(payloadCodecs, payloads),
    transformPayload: async (payload) => (await decode(payloadCodecs, [payload]))[0]!,
  });
  return history.events ?? [];
}

const firstPayload = <T>(payloads: Payloads): T | undefined => {
  const [payload] = payloads?.payloads ?? [];
  return payload && defaultPayloadConverter.fromPayload<T>(payload as Payload);
};

const timeOf = ({ eventTime }: Event): string =>
  new Date(Number(eventTime?.seconds ?? 0) * 1_000).toISOString();

/** Returns the workflow's input. */
const inputIn = (events: readonly Event[]): Partial<OperationInput> =>
  firstPayload(events[0]?.workflowExecutionStartedEventAttributes?.input) ?? {};

/** Describes how the workflow ended: a timeout, or who terminated it and why. */
function endIn(events: readonly Event[]): string {
  const terminated = events.at(-1)?.workflowExecutionTerminatedEventAttributes;
  if (!terminated) return 'the workflow timed out';
  return `terminated by ${printable(terminated.identity || 'an unknown user')}${reasonSuffix(terminated.reason ?? '')}`;
}

/** Rebuilds an operation's steps from its history. An unfinished create might have taken effect, so it is `left`. */
function stepsIn(events: readonly Event[]): StepView[] {
  const steps = new Map<string, StepView>();
  const scheduled = new Map<string, { readonly step: string; readonly verb: string }>();
  for (const event of events) {
    const scheduledEvent = event.activityTaskScheduledEventAttributes;
    if (scheduledEvent) {
      const [, verb = ''] = scheduledEvent.activityType?.name?.split('.') ?? [];
      const step = firstPayload<{ owner?: { step?: string } } | null>(scheduledEvent.input)?.owner?.step;
      if (step === undefined || !['create', 'delete'].includes(verb)) continue;
      scheduled.set(String(event.eventId), { step, verb });
      if (verb === 'create')
        steps.set(step, { step, summary: step, state: 'left', startedAt: timeOf(event) });
    }
    const completedEvent = event.activityTaskCompletedEventAttributes;
    const about = completedEvent && scheduled.get(String(completedEvent.scheduledEventId));
    const view = about && steps.get(about.step);
    if (!view) continue;
    const createdId = firstPayload<{ id?: string } | null>(completedEvent.result)?.id;
    const state = about.verb === 'create' ? 'done' : 'undone';
    steps.set(about.step, {
      ...view,
      state,
      endedAt: timeOf(event),
      ...(createdId === undefined ? {} : { made: createdId }),
    });
  }
  return [...steps.values()];
}
