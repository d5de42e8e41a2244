/** The notification events, and the JSON payload that receivers get. */
import type { OperationQuestion } from '../../domain/explain.ts';
import type { OperationSummary } from '../../planning/runs/operations.ts';
import type { OperationFailure } from '../../planning/runs/outcome.ts';
import type { RequiredTaskQueue } from '../runs/queues.ts';

export const NOTIFICATION_EVENTS = [
  'blocked',
  'question',
  'failed',
  'done',
  'no-worker',
  'outdated',
  'repaired',
  'maintenance',
] as const;
export type NotificationEvent = (typeof NOTIFICATION_EVENTS)[number];

/** Maximum length of a notification's text, so that it is readable on a phone. */
export const MAX_TEXT_LENGTH = 500;

export interface Notification {
  /** Identifies the notification. The id stays the same when the notification is redelivered. */
  readonly id: string;
  /**
   * `blocked`: an operation has waited too long, pods get no node, or a zone stays unhealthy; `question`: an operation needs a decision; `failed`, `done`: it has ended, or with `failed` a zone is down;
   * `no-worker`: no Temporal worker polls a task queue; `outdated`: a zone's software is due for an update;
   * `repaired`: a watch has restarted, replaced or removed a failed machine; `maintenance`: EC2 has scheduled an event for a machine; `test`: a test notification.
   */
  readonly event: NotificationEvent | 'test';
  /** When the event was detected. */
  readonly at: string;
  readonly environment: string;
  /** One-sentence summary. */
  readonly text: string;
  /** Of a blocked operation: what it waits for and until when, the last check's result, and what a user can do. */
  readonly details?: readonly string[];
  readonly zone?: string;
  /** Set on a `failed` event that concerns backups, but no single operation. */
  readonly about?: 'backups';
  readonly operation?: Omit<OperationSummary, 'said' | 'failure'>;
  /** URL of the operation in the Temporal UI. */
  readonly link?: string;
  readonly question?: OperationQuestion;
  /** Why the operation failed. */
  readonly error?: OperationFailure;
  readonly queue?: Omit<RequiredTaskQueue, 'zone'>;
}

/** The summary, and below it the details that it does not have already. */
export const notificationLines = ({ text, details = [] }: Notification): string[] => [
  text,
  ...details.filter((line) => !text.includes(line)),
];
