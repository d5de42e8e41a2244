/** How plans and running operations are shown. The demo replaces the usual display with a shorter one. */
import type { OperationSnapshot } from '../operations/explain.ts';

/** The state of an operation at one moment. */
export type ScreenState = Pick<OperationSnapshot, 'progress' | 'explanation' | 'unpolled'>;

export interface Screen {
  show(shown: ScreenState): void;
  /** Stops updating, and leaves the last output on the screen. */
  end(): void;
}

export interface FollowedOperation {
  readonly id: string;
  /** Its workflow type, e.g. `CreateZone`. */
  readonly type: string;
}

export interface Presenter {
  /** Shows a plan before it is approved. */
  plan(text: string): void;
  /** Called when following begins. Returns the screen for the operation's steps, or undefined for the usual one. */
  follow(operation: FollowedOperation): Screen | undefined;
}
