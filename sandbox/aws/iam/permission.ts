/** Input types for IAM policy evaluation. */
import type { Emulator } from '../proxy/emulator.ts';

export type Context = Readonly<Record<string, string | readonly string[]>>;

export interface Need {
  readonly action: string;
  readonly resource: string;
  /** Condition keys that apply only to this permission. */
  readonly context?: Context;
}

export interface Account {
  readonly region: string;
  readonly accountId: string;
  readonly emulator: Emulator;
}
