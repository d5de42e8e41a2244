/** Starts a prepared request. The CLI, the Slack bot and the package's `Plan` all start operations here. */
import { ClientError, EXIT } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { describeWorkflow, UnknownOperation } from '../../planning/runs/describe.ts';
import type { Requester } from '../runs/start-options.ts';
import { startOperation, workflowIdsOf, type StartableRequest } from '../runs/start.ts';
import { OperationHandle } from './operation-handle.ts';

/**
 * @param requestId idempotency key: if the latest operation with one of the request's ids was started with this key, it
 * is returned and nothing is started
 */
export async function startRequest<R = unknown>(
  session: TemporalSession,
  request: StartableRequest,
  requester: Requester,
  requestId?: string,
  report?: (line: string) => void,
): Promise<OperationHandle<R>> {
  const findStarted = async (): Promise<string | undefined> => {
    if (requestId === undefined) return undefined;
    for (const id of workflowIdsOf(request)) if ((await requestIdOf(session, id)) === requestId) return id;
    return undefined;
  };
  const start = () =>
    request.start?.(session.client, requester, requestId) ??
    startOperation(session.client, request, requester, requestId, report);
  try {
    return new OperationHandle<R>(session, (await findStarted()) ?? (await start()).workflowId);
  } catch (error) {
    const isRefused = error instanceof ClientError && error.exitCode === EXIT.refused;
    const started = isRefused ? await findStarted() : undefined;
    if (started === undefined) throw error;
    return new OperationHandle<R>(session, started);
  }
}

/** The idempotency key with which the latest operation with this workflow id was started, if any. */
export async function requestIdOf({ client }: TemporalSession, id: string): Promise<unknown> {
  try {
    return (await describeWorkflow(client, id)).memo?.['request'];
  } catch (error) {
    if (error instanceof UnknownOperation) return undefined;
    throw error;
  }
}
