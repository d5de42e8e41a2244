/** Filters the demo's output: always prints the main steps, and details only with `--verbose` or after a failure. */
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { formatDuration } from '../../../domain/durations.ts';
import type { Output } from '../../terminal/output.ts';
import type { FollowedOperation } from '../../terminal/presenter.ts';
import { SummaryScreen } from '../../terminal/summary-screen.ts';

/** Runs a command line and sends what it prints to `output`. */
export type DemoCommandRunner = (output: Output, args: readonly string[]) => Promise<ExitCode>;

export interface CommandResult {
  readonly code: ExitCode;
  /** What the command prints with `--json`. */
  readonly document: unknown;
  readonly text: string;
}

export interface DemoNarratorOptions {
  readonly verbose: boolean;
  readonly run: DemoCommandRunner;
}

/** After the demo has printed nothing for this long, it prints its current status. */
export const DEMO_STATUS_INTERVAL_MS = 20_000;

export class DemoNarrator {
  readonly verbose: boolean;
  readonly #output: Output;
  readonly #run: DemoCommandRunner;
  readonly #began = performance.now();
  #silence: NodeJS.Timeout | undefined;
  #status: string | undefined;

  constructor(output: Output, { verbose, run }: DemoNarratorOptions) {
    this.#output = output;
    this.#run = run;
    this.verbose = verbose;
  }

  /** The time since the demo began. */
  elapsed(): string {
    return formatDuration(performance.now() - this.#began);
  }

  /** Prints a line regardless of `--verbose`. */
  print(line: string): void {
    this.#output.progress(line);
    this.#watchSilence();
  }

  /** Prints a line only with `--verbose`. Otherwise keeps it as the status to print after a long silence. */
  detail(line: string): void {
    if (this.verbose) this.#output.progress(line);
    else this.#status = line.trim().split('\n')[0];
  }

  /** Runs a CLI command and buffers its progress lines. Prints them if the command fails, since they hold the error. */
  async run(
    args: readonly string[],
    onOperation: (operation: FollowedOperation, plan: string) => void = () => undefined,
  ): Promise<CommandResult> {
    const heldBack: string[] = [];
    let lastPlan = '';
    let result: Omit<CommandResult, 'code'> = { document: undefined, text: '' };
    const output: Output = {
      ...this.#output,
      result: (document, text) => (result = { document, text }),
      progress: (line) => {
        this.detail(line);
        if (!this.verbose) heldBack.push(line);
      },
      presenter: {
        plan: (text) => {
          lastPlan = text;
          if (this.verbose) this.print(text);
        },
        follow: (operation) => {
          onOperation(operation, lastPlan);
          if (this.verbose) return undefined;
          this.print(`  workflow ${operation.type}, operation ${operation.id}`);
          return new SummaryScreen({
            say: (line) => this.print(line),
            status: (text) => (this.#status = text),
          });
        },
      },
    };
    this.#status = `running "${args.slice(0, 2).join(' ')}"`;
    const code = await this.#run(output, args);
    if (code !== EXIT.done) for (const line of heldBack) this.print(line);
    return { code, ...result };
  }

  /** Stops the status timer. */
  close(): void {
    clearTimeout(this.#silence);
  }

  #watchSilence(): void {
    if (this.verbose) return;
    clearTimeout(this.#silence);
    this.#silence = setTimeout(() => {
      if (this.#status !== undefined) this.#output.progress(`  … ${this.#status} (at ${this.elapsed()})`);
      this.#watchSilence();
    }, DEMO_STATUS_INTERVAL_MS).unref();
  }
}
