/** Logs API calls: recent ones in memory, all of them in a file. Parameters are opt-in, and secrets are redacted. */
import { createWriteStream, mkdirSync } from 'node:fs';
import type { WriteStream } from 'node:fs';
import { dirname } from 'node:path';

export interface LoggedCall {
  /** Increases by one with each call. */
  readonly sequence: number;
  readonly at: string;
  readonly service: string;
  readonly action: string;
  /** Bucket and key. S3 calls only. */
  readonly path?: string;
  readonly ms: number;
  /** HTTP status, or 0 if the client got no response. */
  readonly status: number;
  readonly error?: string;
  /** ARN of the caller. */
  readonly identity?: string;
  readonly requestId: string;
  /** The kind of fault that a test injected into this call, if any. */
  readonly fault?: string;
  /** Redacted parameters of EC2, IAM and STS calls. Logged only in tests. */
  readonly parameters?: Readonly<Record<string, string>>;
}

const MAX_CALLS_IN_MEMORY = 20_000;

/** Parameters whose values are redacted. */
const SENSITIVE_PARAMETERS = /UserData|Password|Token$/;

export const redactedParameters = (params: URLSearchParams): Record<string, string> =>
  Object.fromEntries(
    [...params].map(([name, value]) => [name, SENSITIVE_PARAMETERS.test(name) ? 'hidden' : value]),
  );

export class CallLog {
  readonly #calls: LoggedCall[] = [];
  readonly #file: WriteStream;
  #sequence = 0;
  readonly hasParameters: boolean;

  constructor(file: string, hasParameters = false) {
    this.hasParameters = hasParameters;
    mkdirSync(dirname(file), { recursive: true });
    this.#file = createWriteStream(file, { flags: 'a', mode: 0o600 });
  }

  add(call: Omit<LoggedCall, 'sequence'>): void {
    const logged = { sequence: ++this.#sequence, ...call };
    this.#calls.push(logged);
    if (this.#calls.length > MAX_CALLS_IN_MEMORY) this.#calls.splice(0, MAX_CALLS_IN_MEMORY / 10);
    this.#file.write(`${JSON.stringify(logged)}\n`);
  }

  /** Calls that ended after the given sequence number. */
  since(sequence: number): readonly LoggedCall[] {
    return this.#calls.filter((call) => call.sequence > sequence);
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#file.end(resolve));
  }
}
