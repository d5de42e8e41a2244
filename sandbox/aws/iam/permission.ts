/** Input types for IAM policy evaluation. */
import type { Emulator } from '../proxy/emulator.ts';

export type ConditionKeys = Readonly<Record<string, string | readonly string[]>>;

export interface RequiredPermission {
  readonly action: string;
  readonly resource: string;
  /** Condition keys that apply only to this permission. */
  readonly context?: ConditionKeys;
}

export interface EmulatedAccount {
  readonly region: string;
  readonly accountId: string;
  readonly emulator: Emulator;
}
