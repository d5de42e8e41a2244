import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import {
  WorkflowNotFoundError,
  type Client,
  type WorkflowExecutionDescription,
  type WorkflowExecutionInfo,
} from '@temporalio/client';
import { z } from 'zod';
import type { InterruptedOperation } from '../../domain/operations/terminated.ts';
import type { ContinueAsNewStatus, StepView } from '../../domain/explain.ts';
import { continueAsNewStateName, finalRecordKey } from '../../domain/store/operation-text.ts';
import { firstRunIdOf, operationIdOfRun, workflowIdOf } from '../../domain/operations/operation-id.ts';
import type { OperationInput } from '../../domain/operations/definition.ts';
import { reasonSuffix } from '../../domain/text/actors.ts';
import { printable } from '../../domain/text/printable.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import { FAILURES, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { parseSavedState } from '../../domain/saved-state.ts';
import { fetchDecodedHistory, firstPayload, type HistoryEvent } from '../runtime/histories.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { fromCloudError, isAlreadyExists } from '../cloud/aws/errors.ts';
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
    const name = { bucket, key: finalRecordKey(operation) };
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
    const pages = readAllTextPagesOrThrow(planStore(s3, bucket), text, earlier.pages, signal);
    return (await pages.then(parseSavedState)).status;
  }

  /** Returns the operation of a terminated run, unless a reset has let it go on. */
  async function completeRecord({
    workflowId,
    runId,
  }: WorkflowExecutionInfo): Promise<InterruptedOperation[]> {
    // The list lacks the id of the first run, if this run was terminated before it wrote its memo.
    const run = await temporal.workflow.getHandle(workflowId, runId).describe();
    if (await isRunning(temporal, run)) return [];
    const one = cutOffOf(run);
    const ending = await readEnding({ s3, bucket }, one.operation, Context.current().cancellationSignal);
    if (ending === undefined)
      await writeRecord(one, runId).catch((error: unknown) => {
        if (isRetryable(error)) throw error;
        // One operation must not keep the clean-up from the others.
        Context.current().log.warn(`Cannot write the record of "${one.operation}": ${reasonOf(error)}`);
      });
    return ending === undefined || ['terminated', 'timed out'].includes(ending.outcome) ? [one] : [];
  }

  return {
    /**
     * Writes missing operation records. Returns the operations that have left resources outside of zones, and the other
     * interrupted operations, newest first.
     */
    'records.complete': asActivity(
      'write missing operation records',
      async ({ most, environment }: CleanUpInput): Promise<readonly InterruptedOperation[]> => {
        const found = new Map<string, InterruptedOperation>();
        for await (const info of temporal.workflow.list({ query: QUERY })) {
          // Temporal lists a run for a while after it has deleted it.
          for (const one of await completeRecord(info).catch(ifNotFound([]))) found.set(one.operation, one);
          if (found.size === most) break;
        }
        const signal = Context.current().cancellationSignal;
        const where = { s3, bucket, environment };
        const withLeftovers: InterruptedOperation[] = [];
        for (const operation of await findOwnersOfLeftovers(handlers, environment, signal))
          if (!found.has(operation))
            withLeftovers.push(...(await describeIfEnded(temporal, where, operation, signal)));
        return [
          ...[...found.values()].slice(0, Math.max(0, most - withLeftovers.length)),
          ...withLeftovers,
        ].slice(0, most);
      },
    ),
  };
};

const isRetryable = (error: unknown): boolean => {
  const known = error instanceof ZonewrightError ? error : fromCloudError('write the record', error);
  return known !== undefined && FAILURES[known.type].retryable;
};

const ifNotFound =
  <T>(value: T) =>
  (error: unknown): T => {
    if (error instanceof WorkflowNotFoundError) return value;
    throw error;
  };

function cutOffOf(info: WorkflowExecutionDescription): InterruptedOperation {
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

async function isRunning(temporal: Client, info: WorkflowExecutionDescription): Promise<boolean> {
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

/** Lists the operations that have resources outside of zones. */
async function findOwnersOfLeftovers(
  handlers: OutermostHandlers,
  environment: string,
  signal: AbortSignal,
): Promise<Set<string>> {
  const left = await Promise.all(
    Object.values(handlers).map(({ leftovers }) =>
      leftovers === 'with its parent' ? [] : leftovers({ environment }, { signal }),
    ),
  );
  const mine = left
    .flat()
    .filter(({ zone, operation }) => zone === undefined && !operation?.startsWith(INSTALLATION_ID_PREFIX));
  return new Set(mine.flatMap((one) => one.operation ?? []));
}

/** Returns nothing for an operation that is running. */
async function describeIfEnded(
  temporal: Client,
  where: SearchScope,
  operation: string,
  signal: AbortSignal,
): Promise<InterruptedOperation[]> {
  const latest = await temporal.workflow
    .getHandle(workflowIdOf(operation))
    .describe()
    .catch(ifNotFound(undefined));
  const run = latest && operationIdOfRun(latest) === operation ? latest : undefined;
  if (run?.status.name === 'RUNNING') return [];
  const recorded = await readRecordedOutcome(where, operation, signal);
  return [recorded.outcome === 'unknown' && run ? cutOffOf(run) : recorded];
}

const endingSchema = z.object({
  type: z.string(),
  outcome: z.string(),
  hasForgottenSteps: z.boolean().optional(),
});

function readEnding(
  { s3, bucket }: Omit<SearchScope, 'environment'>,
  operation: string,
  signal: AbortSignal,
): Promise<z.output<typeof endingSchema> | undefined> {
  const key = finalRecordKey(operation);
  const reading = readObject(s3, { bucket, key }, signal).then(
    (object) => object && parseStoredJsonText(endingSchema, object.text, `record "${key}"`),
  );
  return skipUnreadable(reading, ({ message }) => Context.current().log.warn(message));
}

/**
 * Reads an operation's outcome from its record in the zone store. Without a readable record the outcome is `unknown`,
 * because the operation might still be running on another Temporal server.
 */
export async function readRecordedOutcome(
  where: SearchScope,
  operation: string,
  signal: AbortSignal,
): Promise<InterruptedOperation> {
  const ending = await readEnding(where, operation, signal);
  const about = { operation, workflowId: workflowIdOf(operation) };
  if (ending === undefined) return { ...about, type: 'unknown', outcome: 'unknown' };
  // After a restore of Temporal's database, keeping is the default and not a user's choice.
  const isKept = ending.outcome === 'kept' && !ending.hasForgottenSteps;
  return { ...about, type: ending.type, outcome: isKept ? 'kept' : 'forgotten' };
}

// The helpers below reconstruct the record of an interrupted operation from its workflow history.

const timeOf = ({ eventTime }: HistoryEvent): string =>
  new Date(Number(eventTime?.seconds ?? 0) * 1_000).toISOString();

/** Returns the workflow's input. */
const inputIn = (events: readonly HistoryEvent[]): Partial<OperationInput> =>
  firstPayload(events[0]?.workflowExecutionStartedEventAttributes?.input) ?? {};

/** Describes how the workflow ended: a timeout, or who terminated it and why. */
function endIn(events: readonly HistoryEvent[]): string {
  const terminated = events.at(-1)?.workflowExecutionTerminatedEventAttributes;
  if (!terminated) return 'the workflow timed out';
  return `terminated by ${printable(terminated.identity || 'an unknown user')}${reasonSuffix(terminated.reason ?? '')}`;
}

/** Rebuilds an operation's steps from its history. An unfinished create might have taken effect, so it is `left`. */
function stepsIn(events: readonly HistoryEvent[]): StepView[] {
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
