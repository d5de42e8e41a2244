/**
 * The activities that complete hand-written inputs. Here the worker acts as a client, so this is the only file of
 * `workers/` that imports `clients/`. That code is loaded on first use.
 */
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import type { WorkerAwsClients } from '../activities/cloud/aws/clients.ts';
import { fromCloudError } from '../activities/cloud/aws/errors.ts';
import { asActivity } from '../activities/runtime/failures.ts';
import type { RequestDependencies } from '../planning/sources.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { ClientError, EXIT } from '../connections/errors.ts';
import { ZonewrightError } from '../domain/errors.ts';
import type { HandWrittenInputActivities } from '../domain/operations/hand-written-inputs.ts';

type Requests = typeof import('../planning/complete-input.ts');

export function handWrittenInputActivities(
  context: ZonewrightContext,
  { sts }: WorkerAwsClients,
  temporal: Client,
): HandWrittenInputActivities {
  // Client code uses the context's own credentials. Give it those of the worker's IAM role instead: the SDK takes a
  // provider wherever it takes the fixed keys that a context file can hold.
  const aws = { ...context.aws, credentials: sts.config.credentials } as unknown as ZonewrightContext['aws'];
  const activity = <I, R>(
    action: string,
    select: (requests: Requests) => (sources: RequestDependencies, input: I) => Promise<R>,
  ) =>
    asActivity(action, async (input: I) => {
      const { log, info } = Context.current();
      const progress = (line: string): void => log.info(line);
      const requests = await import('../planning/complete-input.ts');
      const { toolResolver } = await import('../planning/recipes/tools.ts');
      const sources = {
        context: { ...context, aws },
        temporal: async () => temporal,
        tool: toolResolver({ progress }),
        progress,
        workflowId: info.workflowExecution?.workflowId,
      };
      return select(requests)(sources, input).catch((error: unknown) => {
        throw asActivityError(action, error);
      });
    });
  return {
    'input.plan': activity('plan the operation', (requests) => requests.planHandWrittenInput),
    'input.upload': activity('write to the zone store', (requests) => requests.uploadForHandWrittenInput),
  };
}

/** Converts the errors that a client prints for its user. They are final, unless AWS was unavailable. */
function asActivityError(action: string, error: unknown): unknown {
  if (error instanceof Error && error.name === 'ToolUnavailableError')
    return new ZonewrightError('InvalidInput', `Cannot ${action} on the Temporal worker: ${error.message}`);
  if (!(error instanceof ClientError)) return error;
  const { message, expectation, exitCode, cause } = error;
  return (
    fromCloudError(action, cause) ??
    new ZonewrightError(
      exitCode === EXIT.usage ? 'InvalidInput' : 'Conflict',
      expectation === undefined ? message : `${message}\n  expected: ${expectation}`,
    )
  );
}
