/**
 * Works around a Temporal SDK problem. Of the queries that reach a worker while it evicts their workflow from its cache, it
 * answers the first and drops the others, which then time out. It evicts every workflow that has just ended.
 *
 * The problem is in SDK 1.24, and no longer in 1.28. Workers of releases up to 0.6.0 use 1.24, and still answer for their
 * own runs after an upgrade. When such a run ends, the Slack bot, a command that follows it and `op show` query it together.
 *
 * A retry after the timeout would make the user wait for up to 12 seconds first. The earlier attempts stay open, because
 * short attempts that replace each other never let a worker finish replaying a long history.
 */
import { InterceptingCall, status } from '@grpc/grpc-js';
import type { InterceptingListener, Interceptor, Metadata } from '@grpc/grpc-js';

type NextCall = Parameters<Interceptor>[1];
type Options = Parameters<NextCall>[0];
type Call = ReturnType<NextCall>;

const QUERY_PATH = '/temporal.api.workflowservice.v1.WorkflowService/QueryWorkflow';
/** Temporal's server ends a query after this long, unless its deadline is earlier. */
const SERVER_TIMEOUT_MS = 30_000;
/** When an unanswered query is sent again, as shares of its timeout. */
const REPEAT_AFTER = [1 / 8, 3 / 8];

/** Sends an unanswered query again. The earlier attempts stay open, because the worker may only be slow. */
export const repeatUnansweredQueries: Interceptor = (options, nextCall) => {
  if (options.method_definition.path !== QUERY_PATH) return new InterceptingCall(nextCall(options));
  const attempts = new QueryAttempts(() => nextCall(options));
  let begin: (request: unknown) => void;
  return new InterceptingCall({
    start: (metadata, listener) => {
      begin = (request) => attempts.begin({ metadata, request, listener }, timeoutMsOf(options));
    },
    sendMessage: (request) => begin(request),
    sendMessageWithContext: (_context, request) => begin(request),
    cancelWithStatus: (code, details) => attempts.cancel(code, details),
    getPeer: () => '',
    getAuthContext: () => null,
    startRead: () => undefined,
    halfClose: () => undefined,
  });
};

const timeoutMsOf = ({ deadline = Infinity }: Options): number =>
  Math.min(Number(deadline) - Date.now(), SERVER_TIMEOUT_MS);

interface Query {
  readonly metadata: Metadata;
  readonly request: unknown;
  readonly listener: Partial<InterceptingListener> | undefined;
}

/** The calls for one query. Any call can give the answer, but only the first can fail the query. */
class QueryAttempts {
  readonly #newCall: () => Call;
  readonly #open = new Set<Call>();
  #timers: NodeJS.Timeout[] = [];
  #hasEnded = false;

  constructor(newCall: () => Call) {
    this.#newCall = newCall;
  }

  begin(query: Query, timeoutMs: number): void {
    // The delays are random, so that queries that were dropped together do not meet again.
    this.#timers = REPEAT_AFTER.map((share) =>
      setTimeout(() => this.#send(query), share * timeoutMs * (1 + Math.random() / 2)),
    );
    this.#send(query);
  }

  cancel(code: status, details: string): void {
    for (const timer of this.#timers) clearTimeout(timer);
    for (const call of this.#open) call.cancelWithStatus(code, details);
  }

  #send({ metadata, request, listener }: Query): void {
    const call = this.#newCall();
    const isFirst = this.#open.size === 0;
    let answer: unknown = null;
    this.#open.add(call);
    call.start(metadata.clone(), {
      onReceiveMessage: (message) => (answer = message),
      onReceiveStatus: (result) => {
        this.#open.delete(call);
        if (this.#hasEnded || (result.code !== status.OK && !isFirst)) return;
        this.#hasEnded = true;
        this.cancel(status.CANCELLED, 'Another attempt has ended the query');
        listener?.onReceiveMessage?.(answer);
        listener?.onReceiveStatus?.(result);
      },
    });
    call.sendMessage(request);
    call.halfClose();
  }
}
