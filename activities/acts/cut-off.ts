import { Context } from '@temporalio/activity';
import type { Client, WorkflowExecutionInfo } from '@temporalio/client';
import type { CutOff } from '../../domain/cut-off.ts';
import type { Past } from '../../domain/explain.ts';
import { operationFolder, runText } from '../../domain/kept-text.ts';
import { firstRunOf, operationOf } from '../../domain/operation-id.ts';
import type { OperationInput } from '../../domain/operations/row.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/search-attributes.ts';
import { FORMAT_METADATA } from '../../domain/stored.ts';
import type { Clients } from '../cloud/clients.ts';
import { isAlreadyThere } from '../cloud/cloud-errors.ts';
import { endIn, inputIn, stepsIn } from '../cloud/history.ts';
import { putObject, readObject } from '../cloud/objects.ts';
import { mustReadPages, planStore } from '../cloud/stored-plan.ts';
import { asActivity } from '../frame/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { forgotten, type FirstMade } from './forgotten.ts';
import { livesOf } from './lives.ts';

const QUERY = `${SEARCH_ATTRIBUTES.operation} IS NOT NULL AND (ExecutionStatus = 'Terminated' OR ExecutionStatus = 'TimedOut')`;

interface Wanted {
  readonly most: number;
  readonly environment: string;
}

/** What operations owe that were cut off. */
export const cutOffActs = (
  { s3 }: Pick<Clients, 's3'>,
  effects: FirstMade,
  temporal: Client,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => {
  /** Written once, as by the operation itself: where there is one, it stays. */
  async function leaveRecord({ operation, workflowId, type, outcome, endedAt }: CutOff, runId: string) {
    const signal = Context.current().cancellationSignal;
    const name = { bucket, key: `${operationFolder(operation)}1.json` };
    if (await readObject(s3, name, signal)) return;
    const { events } = await temporal.workflow.getHandle(workflowId, runId).fetchHistory();
    const history = events ?? [];
    const { earlier, ...input } = inputIn(history);
    const began = new Date(Number(history[0]?.eventTime?.seconds ?? 0) * 1_000).toISOString();
    const startedAt = earlier?.startedAt ?? began;
    const { decisions, steps } = await pastOf(operation, earlier);
    const content = {
      ...{ operation, workflowId, type, input, startedAt, endedAt },
      ...{ outcome, error: endIn(history), decisions, steps: [...steps, ...stepsIn(history)] },
    };
    try {
      await putObject(
        s3,
        name,
        JSON.stringify(content),
        { ifNew: true },
        { signal, metadata: FORMAT_METADATA },
      );
    } catch (error) {
      if (!isAlreadyThere(error)) throw error;
    }
  }

  /** What the runs before the last one have left of an operation. */
  async function pastOf(
    operation: string,
    earlier: OperationInput['earlier'],
  ): Promise<Pick<Past, 'decisions' | 'steps'>> {
    if (earlier === undefined) return { decisions: [], steps: [] };
    const text = { operation, of: runText(earlier.runs) };
    const signal = Context.current().cancellationSignal;
    const left = await mustReadPages(planStore(s3, bucket), text, earlier.pages, signal);
    return (JSON.parse(left) as { readonly account: Past }).account;
  }

  return {
    /** Writes the records that are missing; answers the operations, the latest first, those that are forgotten last. */
    'records.complete': asActivity(
      'write missing records',
      async ({ most, environment }: Wanted): Promise<readonly CutOff[]> => {
        const found: CutOff[] = [];
        for await (const info of temporal.workflow.list({ query: QUERY })) {
          const one = cutOffOf(info);
          if (await isAtWork(temporal, info)) continue; // it was reset and goes on
          await leaveRecord(one, info.runId);
          found.push(one);
          if (found.length === most) return found;
        }
        const signal = Context.current().cancellationSignal;
        const others = await forgotten(effects, temporal, { s3, bucket, environment }, signal);
        return [...found, ...others].slice(0, most);
      },
    ),
  };
};

function cutOffOf(info: WorkflowExecutionInfo): CutOff {
  const [zone] = info.searchAttributes[SEARCH_ATTRIBUTES.zone] ?? [];
  return {
    operation: operationOf(info),
    workflowId: info.workflowId,
    type: info.type,
    ...(zone === undefined ? {} : { zone: String(zone) }),
    outcome: info.status.name === 'TERMINATED' ? 'terminated' : 'timed out',
    endedAt: (info.closeTime ?? new Date()).toISOString(),
  };
}

async function isAtWork(temporal: Client, info: WorkflowExecutionInfo): Promise<boolean> {
  const { operation, workflowId, type } = cutOffOf(info);
  const holder = { operation, workflowId, firstRunId: firstRunOf(info), type };
  return (await livesOf(temporal, [holder])).get(operation) === 'at work';
}
