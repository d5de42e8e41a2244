/** Runs the real lock activities on the simulator's workflows, with the lock document in memory. */
import { NoSuchKey } from '@aws-sdk/client-s3';
import { WorkflowNotFoundError } from '@temporalio/client';
import { lockManagerMutations } from '../../../activities/lock/lock-mutations.ts';
import { lockRequestMutations } from '../../../activities/lock/lock-request-mutations.ts';
import { zoneLockDocumentKey } from '../../../domain/lock/fence.ts';
import { isFenceValid } from '../../../domain/lock/leases.ts';
import { toPayload } from '../simulator/payloads.ts';
import { QUIET_CAUSE_WATCH } from '../quiet-cause-watch.ts';

/** @param textOf returns the objects that the decision tables' world keeps */
export function memoryStore(textOf) {
  const objects = new Map();
  let version = 0;
  return {
    objects,
    async send({ constructor: { name }, input: { Key, Body, IfMatch, IfNoneMatch } }) {
      const { text = textOf(Key), ETag } = objects.get(Key) ?? {};
      if (name === 'PutObjectCommand') {
        if ((IfMatch && IfMatch !== ETag) || (IfNoneMatch && ETag))
          throw Object.assign(new Error('changed'), {
            name: 'PreconditionFailed',
            $metadata: { httpStatusCode: 412 },
          });
        objects.set(Key, { text: String(Body), ETag: String(++version) });
        return { ETag: String(version) };
      }
      if (text === undefined) throw NO_SUCH_KEY;
      return { ETag: ETag ?? '0', LastModified: new Date(), Body: { transformToString: async () => text } };
    },
  };
}

const NO_SUCH_KEY = new NoSuchKey({ message: 'no such key', $metadata: { httpStatusCode: 404 } });

export function holdsLease({ objects }, lease) {
  return isFenceValid(JSON.parse(objects.get(zoneLockDocumentKey(lease.zone)).text), lease);
}

function temporalClient(simulator) {
  const getHandle = (workflowId, runId) => {
    const handle = simulator().getHandle(workflowId, runId);
    const describe = async () => {
      const { info } = simulator().findRun(workflowId, runId) ?? {};
      if (!info) throw new WorkflowNotFoundError('workflow not found', workflowId, runId);
      const workflowExecutionInfo = { firstRunId: info.firstExecutionRunId, parentExecution: info.parent };
      return { ...(await handle.describe()), raw: { workflowExecutionInfo } };
    };
    // No attempt outlives its operation here, so the lock has nothing to find in a history.
    return {
      describe,
      signal: handle.signal.bind(handle),
      query: handle.query.bind(handle),
      fetchHistory: async () => ({ events: [] }),
    };
  };
  async function signalWithStart(workflowType, { workflowId, taskQueue, args, signal, signalArgs }) {
    if (!simulator().findRun(workflowId)?.isOpen)
      simulator().addRun({ info: { workflowId, workflowType, taskQueue }, input: args.map(toPayload) });
    await getHandle(workflowId).signal(signal, ...signalArgs);
  }
  return {
    options: { namespace: 'default' },
    workflow: { getHandle, signalWithStart, list: () => [] },
    workflowService: {
      describeNamespace: async () => ({ namespaceInfo: { id: 'namespace' } }),
      async getWorkflowExecutionHistory({ execution }) {
        const next = simulator().runs.find(
          ({ info }) => info.continuedFromExecutionRunId === execution.runId,
        );
        const attributes = { newExecutionRunId: next?.info.runId };
        return { history: { events: [{ workflowExecutionContinuedAsNewEventAttributes: attributes }] } };
      },
    },
  };
}

export function lockActivities(s3, simulator) {
  const temporal = temporalClient(simulator);
  const settings = { bucket: 'store', pollMs: 2_000, quietMs: 65_000 };
  return {
    ...lockManagerMutations({ s3 }, temporal, settings),
    ...lockRequestMutations({ s3 }, temporal, settings),
    ...QUIET_CAUSE_WATCH,
  };
}
