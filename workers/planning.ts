/** Runs `planning/` in the `aws` worker: to complete hand-written inputs, and to repeat safety checks under the zone lock. */
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import type { WorkerAwsClients } from '../activities/cloud/aws/clients.ts';
import { fromCloudError } from '../activities/cloud/aws/errors.ts';
import { asActivity } from '../activities/runtime/failures.ts';
import type { ActivitySettings } from '../activities/settings.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { ZonewrightError } from '../domain/errors.ts';
import type { HandWrittenInputActivities } from '../domain/operations/hand-written-inputs.ts';
import { planHandWrittenInput, uploadForHandWrittenInput } from '../planning/complete-input.ts';
import { loadOperationModule } from '../planning/plan-operation.ts';
import type { RequestDependencies } from '../planning/sources.ts';

interface WorkerPlanning {
  readonly activities: HandWrittenInputActivities;
  readonly recheck: NonNullable<ActivitySettings['recheck']>;
}

export function workerPlanning(
  context: ZonewrightContext,
  { sts }: WorkerAwsClients,
  temporal: Client,
): WorkerPlanning {
  async function run<R>(action: string, body: (sources: RequestDependencies) => Promise<R>): Promise<R> {
    const { log, info } = Context.current();
    const progress = (line: string): void => log.info(line);
    const { toolResolver } = await import('../planning/recipes/tools.ts');
    return body({
      context: { ...context, awsCredentials: sts.config.credentials },
      temporal: async () => temporal,
      tool: toolResolver({ progress }),
      progress,
      workflowId: info.workflowExecution?.workflowId,
    }).catch((error: unknown) => {
      throw asActivityError(action, error);
    });
  }
  const activity = <I, R>(action: string, body: (sources: RequestDependencies, input: I) => Promise<R>) =>
    asActivity(action, (input: I) => run(action, (sources) => body(sources, input)));
  return {
    activities: {
      'input.plan': activity('plan the operation', planHandWrittenInput),
      'input.upload': activity('write to the zone store', uploadForHandWrittenInput),
    },
    recheck: (type, input, plan) =>
      run('check the plan', async (sources) =>
        (await loadOperationModule(type)).recheck?.(sources, input, plan),
      ),
  };
}

/** Planning's errors are final, unless AWS was unavailable. */
function asActivityError(action: string, error: unknown): unknown {
  if (error instanceof Error && error.name === 'ToolUnavailableError')
    return new ZonewrightError('InvalidInput', `Cannot ${action} on the Temporal worker: ${error.message}`);
  if (!(error instanceof ClientError)) return error;
  const { message, expectation, kind, cause } = error;
  return (
    fromCloudError(action, cause) ??
    new ZonewrightError(
      kind === 'usage' ? 'InvalidInput' : 'Conflict',
      expectation === undefined ? message : `${message}\n  expected: ${expectation}`,
    )
  );
}
