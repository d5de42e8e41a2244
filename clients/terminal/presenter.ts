/** How plans and running operations are shown. The demo replaces the usual display with a shorter one. */
import type { OperationSnapshot } from '../runs/explain.ts';

/** The state of an operation at one moment. */
export type ScreenState = Pick<OperationSnapshot, 'progress' | 'explanation' | 'unpolled' | 'traffic'>;

export interface ProgressScreen {
  show(shown: ScreenState): void;
  /** Stops updating, and leaves the last output on the screen. */
  end(): void;
}

export interface FollowedOperation {
  readonly id: string;
  /** The operation's workflow type, e.g. `CreateZone`. */
  readonly type: string;
}

export interface OperationPresenter {
  /** Shows a plan before it is approved. */
  plan(text: string): void;
  /** Returns the display for an operation that the CLI starts to follow, or undefined to use the default one. */
  follow(operation: FollowedOperation): ProgressScreen | undefined;
}
