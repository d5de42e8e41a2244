/** Changes of a CloudFormation stack: worked out by AWS, shown, and then carried out as they were shown. */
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
import { ClientError, EXIT } from '../../connections/errors.ts';

const LOOK_MS = 1_000;

/** Changes that AWS keeps ready for a stack; `changes` is empty where it has all that the template says. */
export interface ChangeSet {
  readonly stack: string;
  /** Absent where there is nothing to do. */
  readonly id?: string;
  /** Whether the stack is there for the sake of these changes alone. */
  readonly isFirst: boolean;
  readonly changes: readonly Change[];
}

interface Wanted {
  readonly template: object;
  /** Those that are not named keep the value that they have. */
  readonly parameters: Readonly<Record<string, string | undefined>>;
}

/** The stack of this name, once nobody is changing it; undefined where there is none. */
export async function settledStack(aws: CloudFormationClient, stack: string): Promise<Stack | undefined> {
  for (;;) {
    const found = await findStack(aws, stack);
    const { StackStatus: status = '' } = found ?? {};
    if (status === 'DELETE_COMPLETE' || status === 'REVIEW_IN_PROGRESS') return undefined;
    if (!status.endsWith('_IN_PROGRESS')) return found;
    await sleep(LOOK_MS);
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

/** Has AWS work out what the template changes. Nothing is changed by it. */
export async function proposeChanges(
  aws: CloudFormationClient,
  stack: string,
  { template, parameters }: Wanted,
): Promise<ChangeSet> {
  const isFirst = (await settledStack(aws, stack)) === undefined;
  const { Id: id = '' } = await aws.send(
    new CreateChangeSetCommand({
      StackName: stack,
      ChangeSetName: `zonewright-${Date.now()}`,
      ChangeSetType: isFirst ? 'CREATE' : 'UPDATE',
      // Otherwise a stack stays that can only be deleted.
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
  const changes = await workedOut(aws, id);
  if (changes.length > 0) return { ...proposed, changes };
  await forget(aws, { ...proposed, changes });
  return { stack, isFirst, changes };
}

const SAME = /didn't contain changes|No updates are to be performed/;

async function workedOut(aws: CloudFormationClient, id: string): Promise<Change[]> {
  const changes: Change[] = [];
  for (let NextToken: string | undefined; ;) {
    const found = await aws.send(
      new DescribeChangeSetCommand({ ChangeSetName: id, ...(NextToken && { NextToken }) }),
    );
    const { Status = '', StatusReason = '' } = found;
    if (Status === 'FAILED' && SAME.test(StatusReason)) return [];
    if (Status === 'FAILED') throw new ClientError(EXIT.refused, `AWS refuses the changes: ${StatusReason}`);
    if (Status !== 'CREATE_COMPLETE') {
      await sleep(LOOK_MS);
      continue;
    }
    changes.push(...(found.Changes ?? []));
    NextToken = found.NextToken;
    if (NextToken === undefined) return changes;
  }
}

/** Takes back what was proposed, and with it a stack that was there for nothing else. */
export async function forget(aws: CloudFormationClient, { id, isFirst, stack }: ChangeSet): Promise<void> {
  if (id === undefined) return;
  await aws.send(new DeleteChangeSetCommand({ ChangeSetName: id }));
  const { StackStatus: status, StackId } = (isFirst && (await findStack(aws, stack))) || {};
  // Somebody else may have been quicker to agree: then it is theirs.
  if (status === 'REVIEW_IN_PROGRESS') await aws.send(new DeleteStackCommand({ StackName: StackId }));
}

/**
 * Carries out what was proposed; AWS takes it back as a whole where a part fails.
 *
 * @param tell hears of each part that is ready or has failed
 * @returns the stack's outputs
 * @throws {ClientError} with what AWS says of the part that failed first
 */
export async function carryOutChanges(
  aws: CloudFormationClient,
  { id, stack }: ChangeSet,
  tell: (event: StackEvent) => void,
): Promise<Readonly<Record<string, string>>> {
  const { StackId: StackName = stack } = (await findStack(aws, stack)) ?? {};
  const seen = new Set((await eventsOf(aws, StackName)).map(({ EventId }) => EventId));
  await aws.send(new ExecuteChangeSetCommand({ ChangeSetName: id }));
  let failed: StackEvent | undefined;
  for (;;) {
    const found = await findStack(aws, StackName);
    const news = (await eventsOf(aws, StackName)).filter(({ EventId }) => !seen.has(EventId));
    for (const event of news.toReversed()) {
      seen.add(event.EventId);
      if (event.ResourceStatus?.endsWith('_FAILED')) failed ??= event;
      if (!event.ResourceStatus?.endsWith('_IN_PROGRESS')) tell(event);
    }
    const { StackStatus: status = 'DELETE_COMPLETE', Outputs = [] } = found ?? {};
    if (status === 'CREATE_COMPLETE' || status === 'UPDATE_COMPLETE')
      return Object.fromEntries(
        Outputs.map(({ OutputKey = '', OutputValue = '' }) => [OutputKey, OutputValue]),
      );
    if (!status.endsWith('_IN_PROGRESS')) throw refusalOf(failed, status);
    await sleep(LOOK_MS);
  }
}

const refusalOf = (failed: StackEvent | undefined, status: string): ClientError => {
  const { LogicalResourceId: part, ResourceStatusReason: reason } = failed ?? {};
  const why = part === undefined ? `the stack is "${status}"` : `"${part}": ${reason}`;
  return new ClientError(EXIT.failed, `AWS has taken everything back, because of ${why}`);
};

async function eventsOf(aws: CloudFormationClient, StackName: string): Promise<StackEvent[]> {
  return (await aws.send(new DescribeStackEventsCommand({ StackName }))).StackEvents ?? [];
}
