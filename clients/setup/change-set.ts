/** Creates, discards and executes CloudFormation change sets, so that the changes shown are the changes applied. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CreateChangeSetCommand,
  DeleteChangeSetCommand,
  DeleteStackCommand,
  DescribeChangeSetCommand,
  DescribeStackEventsCommand,
  DescribeStacksCommand,
  ExecuteChangeSetCommand,
  type Change,
  type CloudFormationClient,
  type Parameter,
  type Stack,
  type StackEvent,
} from '@aws-sdk/client-cloudformation';
import { ClientError } from '../../connections/errors.ts';

const POLL_MS = 1_000;

/** A pending change set. `changes` is empty if the stack already matches the template. */
export interface ChangeSet {
  readonly stack: string;
  /** The id of the change set. Absent if there are no changes. */
  readonly id?: string;
  /** True if this change set creates the stack. */
  readonly isFirst: boolean;
  readonly changes: readonly Change[];
}

interface DesiredStack {
  readonly template: object;
  /** A parameter whose value is undefined keeps its current value. */
  readonly parameters: Readonly<Record<string, string | undefined>>;
}

/** Returns the stack once no change to it is in progress, or undefined if the stack does not exist. */
export async function waitForStableStack(
  aws: CloudFormationClient,
  stack: string,
): Promise<Stack | undefined> {
  for (;;) {
    const found = await findStack(aws, stack);
    const { StackStatus: status = '' } = found ?? {};
    if (status === 'DELETE_COMPLETE' || status === 'REVIEW_IN_PROGRESS') return undefined;
    if (!status.endsWith('_IN_PROGRESS')) return found;
    await sleep(POLL_MS);
  }
}

async function findStack(aws: CloudFormationClient, StackName: string): Promise<Stack | undefined> {
  try {
    return (await aws.send(new DescribeStacksCommand({ StackName }))).Stacks?.[0];
  } catch (error) {
    if (/does not exist/.test((error as Error).message)) return undefined;
    throw error;
  }
}

/** Creates a change set for the template without executing it. */
export async function createChangeSet(
  aws: CloudFormationClient,
  stack: string,
  { template, parameters }: DesiredStack,
): Promise<ChangeSet> {
  const isFirst = (await waitForStableStack(aws, stack)) === undefined;
  const { Id: id = '' } = await aws.send(
    new CreateChangeSetCommand({
      StackName: stack,
      ChangeSetName: `zonewright-${Date.now()}`,
      ChangeSetType: isFirst ? 'CREATE' : 'UPDATE',
      // Delete the stack if its creation fails. CloudFormation would otherwise keep it in an unusable state.
      ...(isFirst ? { OnStackFailure: 'DELETE' } : {}),
      TemplateBody: JSON.stringify(template),
      Capabilities: ['CAPABILITY_NAMED_IAM'],
      Parameters: Object.entries(parameters).flatMap(([ParameterKey, value]): Parameter[] => {
        if (value !== undefined) return [{ ParameterKey, ParameterValue: value }];
        return isFirst ? [] : [{ ParameterKey, UsePreviousValue: true }];
      }),
    }),
  );
  const proposed = { stack, id, isFirst };
  const changes = await waitForChanges(aws, id);
  if (changes.length > 0) return { ...proposed, changes };
  await discardChangeSet(aws, { ...proposed, changes });
  return { stack, isFirst, changes };
}

const NO_CHANGES = /didn't contain changes|No updates are to be performed/;

async function waitForChanges(aws: CloudFormationClient, id: string): Promise<Change[]> {
  const changes: Change[] = [];
  for (let NextToken: string | undefined; ;) {
    const found = await aws.send(
      new DescribeChangeSetCommand({ ChangeSetName: id, ...(NextToken && { NextToken }) }),
    );
    const { Status = '', StatusReason = '' } = found;
    if (Status === 'FAILED' && NO_CHANGES.test(StatusReason)) return [];
    if (Status === 'FAILED')
      throw new ClientError('refused', `CloudFormation rejected the changes: ${StatusReason}`);
    if (Status !== 'CREATE_COMPLETE') {
      await sleep(POLL_MS);
      continue;
    }
    changes.push(...(found.Changes ?? []));
    NextToken = found.NextToken;
    if (NextToken === undefined) return changes;
  }
}

/** Deletes a change set, and the empty stack if it was created only for this change set. */
export async function discardChangeSet(
  aws: CloudFormationClient,
  { id, isFirst, stack }: ChangeSet,
): Promise<void> {
  if (id === undefined) return;
  await aws.send(new DeleteChangeSetCommand({ ChangeSetName: id }));
  const { StackStatus: status, StackId } = (isFirst && (await findStack(aws, stack))) || {};
  // Keep the stack if another user has executed a change set on it in the meantime.
  if (status === 'REVIEW_IN_PROGRESS') await aws.send(new DeleteStackCommand({ StackName: StackId }));
}

/**
 * Executes a change set. If a resource fails, CloudFormation rolls back all changes.
 *
 * @param onEvent called for each resource that completes or fails
 * @returns the stack's outputs
 * @throws {ClientError} with the reason for the first resource failure
 */
export async function executeChangeSet(
  aws: CloudFormationClient,
  { id, stack }: ChangeSet,
  onEvent: (event: StackEvent) => void,
): Promise<Readonly<Record<string, string>>> {
  const { StackId: StackName = stack } = (await findStack(aws, stack)) ?? {};
  const seen = new Set((await eventsOf(aws, StackName)).map(({ EventId }) => EventId));
  await aws.send(new ExecuteChangeSetCommand({ ChangeSetName: id }));
  let failed: StackEvent | undefined;
  for (;;) {
    // Read first: until the change set has ended, the stack can still show the status from before it.
    const execution = await executionStatusOf(aws, id);
    const found = await findStack(aws, StackName);
    const newEvents = (await eventsOf(aws, StackName)).filter(({ EventId }) => !seen.has(EventId));
    for (const event of newEvents.toReversed()) {
      seen.add(event.EventId);
      if (event.ResourceStatus?.endsWith('_FAILED')) failed ??= event;
      if (!event.ResourceStatus?.endsWith('_IN_PROGRESS')) onEvent(event);
    }
    const { StackStatus: status = 'DELETE_COMPLETE', Outputs = [] } = found ?? {};
    const isComplete = status === 'CREATE_COMPLETE' || status === 'UPDATE_COMPLETE';
    const hasEnded = execution !== 'AVAILABLE' && execution !== 'EXECUTE_IN_PROGRESS';
    if (hasEnded && isComplete && execution !== 'EXECUTE_FAILED')
      return Object.fromEntries(
        Outputs.map(({ OutputKey = '', OutputValue = '' }) => [OutputKey, OutputValue]),
      );
    if ((hasEnded || failed) && !status.endsWith('_IN_PROGRESS')) throw rollbackError(failed, status);
    await sleep(POLL_MS);
  }
}

async function executionStatusOf(
  aws: CloudFormationClient,
  id: string | undefined,
): Promise<string | undefined> {
  try {
    return (await aws.send(new DescribeChangeSetCommand({ ChangeSetName: id }))).ExecutionStatus;
  } catch (error) {
    if (/does not exist|NotFound/.test(String(error))) return undefined;
    throw error;
  }
}

const rollbackError = (failed: StackEvent | undefined, status: string): ClientError => {
  const { LogicalResourceId: resource, ResourceStatusReason: reason } = failed ?? {};
  const why = resource === undefined ? `the stack is "${status}"` : `"${resource}": ${reason}`;
  return new ClientError('failed', `CloudFormation rolled back all changes: ${why}`);
};

async function eventsOf(aws: CloudFormationClient, StackName: string): Promise<StackEvent[]> {
  return (await aws.send(new DescribeStackEventsCommand({ StackName }))).StackEvents ?? [];
}
