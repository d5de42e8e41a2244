/** The state that the public objects of one `connect()` share, and the rules for each of their calls. */
import { withWarningsSentTo } from '../../connections/warnings.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { describeError } from '../terminal/failures.ts';
import { errorTypeOf, ZonewrightClientError } from './error.ts';

/** Runs `body` with its warnings sent to `onMessage` instead of stderr, and converts its error to the public one. */
export async function asLibraryCall<T>(
  onMessage: (message: string) => void,
  body: () => Promise<T>,
): Promise<T> {
  try {
    return await withWarningsSentTo(onMessage, body);
  } catch (cause) {
    if (cause instanceof ZonewrightClientError) throw cause;
    const { message, expectation, exitCode } = describeError(cause);
    const issues = cause instanceof InvalidInput ? cause.issues : [];
    throw new ZonewrightClientError(errorTypeOf(exitCode), message, {
      cause,
      expectation,
      issues: issues.map(({ path, expected }) => ({ path, expected })),
    });
  }
}

export class LibraryConnection {
  readonly session: TemporalSession;
  readonly actor: string;
  readonly onMessage: (message: string) => void;
  readonly #closing = new AbortController();
  readonly #calls = new Set<Promise<unknown>>();
  #closed: Promise<void> | undefined;

  constructor(session: TemporalSession, actor: string, onMessage: (message: string) => void) {
    this.session = session;
    this.actor = actor;
    this.onMessage = onMessage;
  }

  /** Aborts when `close()` is called. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Runs one call of the public interface. */
  async call<T>(body: () => Promise<T>): Promise<T> {
    if (this.closing.aborted) {
      throw new ZonewrightClientError('usage', 'Cannot use the connection: it is closed', {
        expectation: 'a new connection from connect()',
      });
    }
    const call = asLibraryCall(this.onMessage, body);
    this.#calls.add(call);
    try {
      return await call;
    } finally {
      this.#calls.delete(call);
    }
  }

  close(): Promise<void> {
    this.#closing.abort();
    return (this.#closed ??= asLibraryCall(this.onMessage, async () => {
      await Promise.allSettled(this.#calls);
      await this.session.client.connection.close();
    }));
  }
}
