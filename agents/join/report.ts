import type { JoinPhase, JoinPhaseReport, MachineSoftware } from '../../domain/machine-config.ts';
import type { MachineStore } from '../host/store.ts';

/** Reports the join's progress to the journal, and to the zone store once connected. Upload errors are only logged. */
export class JoinReport {
  readonly #bootId: string;
  readonly #lines: string[] = [];
  readonly #history: { phase: JoinPhase; at: string }[] = [];
  #store: MachineStore | undefined;
  #detail: string | undefined;
  #software: MachineSoftware | undefined;

  constructor(bootId: string) {
    this.#bootId = bootId;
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
    await this.#send();
  }

  /** Reports what the current join phase is waiting for, or why it failed. Repeated text is skipped. */
  async detail(text: string): Promise<void> {
    if (text === this.#detail) return;
    this.#detail = text;
    this.#log(`  ${text}`);
    await this.#send();
  }

  #log(text: string): void {
    this.#lines.push(`${new Date().toISOString()} ${text}`);
    console.log(text);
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
      await this.#store.put(this.#store.keys.log, `${this.#lines.join('\n')}\n`);
    } catch (error) {
      console.error('cannot upload the join report:', (error as Error).message);
    }
  }
}
