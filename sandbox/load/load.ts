/** Generates steady HTTP load. Requests are never retried, and every failure is counted by its error. */
import { Agent, request } from 'node:http';
import { Agent as TlsAgent, request as requestTls } from 'node:https';
import type { LookupFunction } from 'node:net';

export interface LoadGeneratorOptions {
  readonly url: string;
  /** Host header. Default: the URL's host. */
  readonly host?: string;
  /** PEM CA certificate that verifies the server of an https URL. */
  readonly ca?: string;
  /** DNS lookup, called for each connection. Default: the host's resolver. */
  readonly lookup?: LookupFunction;
  /** Requests per second, sent on schedule even if earlier ones are still pending. */
  readonly rate: number;
  /** Whether to reuse connections instead of opening one per request. */
  readonly keepAlive: boolean;
  /** Request timeout. Default: 10 s. */
  readonly timeoutMs?: number;
}

export interface LoadTestFailure {
  readonly error: string;
  /** When the request was sent and when it failed, in milliseconds since the load started. */
  readonly sentMs: number;
  readonly atMs: number;
}

export interface LoadTestReport {
  readonly sent: number;
  readonly succeeded: number;
  readonly failed: number;
  /** Counts by error, such as `ECONNRESET` or `status 503`. */
  readonly errors: Readonly<Record<string, number>>;
  /** The first 1,000 failures. */
  readonly failures: readonly LoadTestFailure[];
  /** Counts of successful responses, by the first line of the body. */
  readonly answers: Readonly<Record<string, number>>;
  /** Median, 99th percentile and maximum latency of successful requests, in milliseconds. */
  readonly latency: { readonly p50: number; readonly p99: number; readonly max: number };
  readonly seconds: number;
}

export interface LoadGenerator {
  report(): LoadTestReport;
  /** Stops sending and waits for in-flight requests. */
  stop(): Promise<LoadTestReport>;
}

const TICK_MS = 5;
/** How long idle connections are kept. Below HAProxy's 10 s, since a request sent just as it closes is lost. */
const IDLE_MS = 5_000;

export function startHttpLoadGenerator(options: LoadGeneratorOptions): LoadGenerator {
  const run = new LoadRun(options);
  const timer = setInterval(() => run.catchUp(), TICK_MS);
  return {
    report: () => run.report(),
    stop: async () => {
      clearInterval(timer);
      await run.settled();
      return run.report();
    },
  };
}

class LoadRun {
  readonly #options: LoadGeneratorOptions;
  readonly #agent: Agent;
  readonly #began = performance.now();
  readonly #inFlight = new Set<Promise<void>>();
  readonly #errors = new Map<string, number>();
  readonly #answers = new Map<string, number>();
  readonly #failures: LoadTestFailure[] = [];
  readonly #latencies: number[] = [];
  #sent = 0;

  constructor(options: LoadGeneratorOptions) {
    this.#options = options;
    const { ca, keepAlive } = options;
    const kept = { keepAlive, maxFreeSockets: 1_000, timeout: IDLE_MS };
    this.#agent = ca === undefined ? new Agent(kept) : new TlsAgent({ ...kept, ca });
  }

  /** Sends all requests that are due. */
  catchUp(): void {
    const due = Math.floor(((performance.now() - this.#began) / 1_000) * this.#options.rate);
    while (this.#sent < due) {
      this.#sent += 1;
      const one = this.#one().finally(() => this.#inFlight.delete(one));
      this.#inFlight.add(one);
    }
  }

  async settled(): Promise<void> {
    await Promise.all(this.#inFlight);
    this.#agent.destroy();
  }

  async #one(): Promise<void> {
    const began = performance.now();
    try {
      const body = await this.#request();
      this.#latencies.push(performance.now() - began);
      count(this.#answers, body.split('\n')[0] ?? '');
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      count(this.#errors, code ?? message);
      const failure = { error: code ?? message, sentMs: this.#sinceBegan(began), atMs: this.#sinceBegan() };
      if (this.#failures.length < 1_000) this.#failures.push(failure);
    }
  }

  #sinceBegan = (at = performance.now()): number => Math.round(at - this.#began);

  #request(): Promise<string> {
    const { url, host, ca, lookup, timeoutMs = 10_000 } = this.#options;
    return new Promise((resolve, reject) => {
      const call = (ca === undefined ? request : requestTls)(
        url,
        {
          agent: this.#agent,
          headers: host === undefined ? {} : { host },
          ...(lookup === undefined ? {} : { lookup }),
        },
        (response) => {
          let text = '';
          response.setEncoding('utf8');
          response.on('data', (part: string) => (text += part));
          response.on('error', reject);
          response.on('end', () => {
            if (!response.complete) reject(new Error('cut short'));
            else if (response.statusCode === 200) resolve(text);
            else reject(new Error(`status ${response.statusCode}`));
          });
        },
      );
      call.setTimeout(timeoutMs, () => call.destroy(new Error('no answer in time')));
      call.on('error', reject);
      call.end();
    });
  }

  report(): LoadTestReport {
    const sorted = this.#latencies.toSorted((a, b) => a - b);
    const at = (share: number) => Math.round(sorted[Math.floor((sorted.length - 1) * share)] ?? 0);
    const failed = [...this.#errors.values()].reduce((sum, each) => sum + each, 0);
    return {
      sent: this.#sent,
      succeeded: sorted.length,
      failed,
      errors: Object.fromEntries(this.#errors),
      failures: [...this.#failures],
      answers: Object.fromEntries(this.#answers),
      latency: { p50: at(0.5), p99: at(0.99), max: at(1) },
      seconds: (performance.now() - this.#began) / 1_000,
    };
  }
}

const count = (counts: Map<string, number>, key: string): void => {
  counts.set(key, (counts.get(key) ?? 0) + 1);
};
