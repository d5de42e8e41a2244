import { InvalidInput } from '../../domain/errors.ts';
import { redactBootLog } from '../../domain/logs/boot-logs.ts';
import type { JoinPhase, JoinPhaseReport, MachineSoftware } from '../../domain/machine-config.ts';
import type { MachineFiles } from '../host/files.ts';
import type { MachineStore } from '../host/store.ts';

/** Carries the log across restarts and reboots, so that a later run uploads what an earlier one could not. */
const LOG_PATH = '/var/lib/zonewright/join.log';
/** Each report uploads the whole log, so it has to stay small. */
const MAX_LOG_LINES = 200;
/** Phases that are uploaded with the next report, which follows within moments. */
const BRIEF_PHASES: readonly JoinPhase[] = ['hostname', 'keys', 'requests', 'certificates', 'units'];

/**
 * Reports the join's progress to the journal and the console, and to the zone store once connected. Users without a
 * shell on the machine can read the last two, so secrets are masked. Upload errors are only logged.
 */
export class JoinReport {
  readonly #bootId: string;
  readonly #files: MachineFiles | undefined;
  #lines: readonly string[] = [];
  readonly #history: { phase: JoinPhase; at: string }[] = [];
  #store: MachineStore | undefined;
  #detail: string | undefined;
  #software: MachineSoftware | undefined;
  #hasFailed = false;

  /** @param files where to keep the log between runs (default: the log covers only this run) */
  constructor(bootId: string, files?: MachineFiles) {
    this.#bootId = bootId;
    this.#files = files;
    try {
      this.#lines = files?.read(LOG_PATH)?.split('\n').filter(Boolean) ?? [];
    } catch (error) {
      console.error('cannot read the earlier join log:', describeError(error));
    }
  }

  /** Starts sending reports to the zone store. */
  async openTo(store: MachineStore, software?: MachineSoftware): Promise<void> {
    this.#software = software;
    this.#store = store;
    await this.#send();
  }

  async enter(phase: JoinPhase): Promise<void> {
    this.#detail = undefined;
    this.#history.push({ phase, at: new Date().toISOString() });
    this.#log(phase);
    if (!BRIEF_PHASES.includes(phase)) await this.#send();
  }

  /** Reports what the current join phase is waiting for, or why it failed. Repeated text is skipped. */
  async detail(reason: string): Promise<void> {
    const text = redactBootLog(reason);
    if (text === this.#detail) return;
    this.#detail = text;
    this.#log(`  ${text}`);
    await this.#send();
  }

  /** Reports the error that ends the join, with its causes. */
  async fail(error: unknown): Promise<void> {
    await this.detail(`failed: ${describeError(error)}`);
    const frames = (error as Error | undefined)?.stack
      ?.split('\n')
      .filter((line) => line.startsWith('    at '));
    if (frames) console.error(frames.join('\n'));
  }

  /** Uploads the report again if the last upload failed. A rotation waits for it. */
  async retryUpload(): Promise<void> {
    if (this.#hasFailed) await this.#send();
  }

  #log(text: string): void {
    const at = new Date().toISOString();
    this.#lines = [...this.#lines, ...text.split('\n').map((line) => `${at} ${line}`)].slice(-MAX_LOG_LINES);
    console.log(text);
    try {
      this.#files?.write({ path: LOG_PATH, text: this.#text() });
    } catch (error) {
      console.error('cannot save the join log:', describeError(error));
    }
  }

  #text(): string {
    return `${this.#lines.join('\n')}\n`;
  }

  async #send(): Promise<void> {
    const current = this.#history.at(-1);
    if (!this.#store || !current) return;
    const report: JoinPhaseReport = {
      phase: current.phase,
      since: current.at,
      bootId: this.#bootId,
      ...(this.#detail === undefined ? {} : { detail: this.#detail }),
      history: this.#history,
      ...(this.#software === undefined ? {} : { software: this.#software }),
    };
    try {
      await this.#store.put(this.#store.keys.phase, `${JSON.stringify({ format: 1, ...report })}\n`);
      await this.#store.put(this.#store.keys.log, this.#text());
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      console.error('cannot upload the join report:', describeError(error));
    }
  }
}

/** Leaves out the values that a parser refused, because the join reads documents that hold keys. */
function describeError(error: unknown): string {
  if (!(error instanceof Error)) return redactBootLog(String(error));
  if (error instanceof InvalidInput) {
    const issues = error.issues.map(({ path, expected }) => `${path}: expected ${expected}`);
    return `${error.message.split('\n')[0]}: ${issues.join('; ')}`;
  }
  if (error instanceof SyntaxError) return 'a document is not valid JSON';
  const message = redactBootLog(error.message);
  return error.cause === undefined ? message : `${message}: ${describeError(error.cause)}`;
}
