/** Turns an operation's input into a schedule that starts it. */
import { operations, type OperationType } from './operations.ts';
import { pickCadence, scheduleTimeouts, type Cadence, type StoredSchedule } from './schedules.ts';

export interface ScheduledOperation {
  /** An operation that a schedule may start. Its input must accept `limitMs`. */
  readonly type: OperationType;
  /** The zone, or the environment's name if the operation has no zone. */
  readonly zone: string;
  readonly cadence: Cadence;
  /** The operation's input, without `actor` and `limitMs`. */
  readonly input: Readonly<Record<string, unknown>>;
}

export const scheduleOf = (
  id: string,
  { type, zone, cadence, input }: ScheduledOperation,
): StoredSchedule => ({
  format: 1,
  id,
  type,
  zone,
  ...pickCadence(cadence),
  summary: operations[type].summary,
  paused: false,
  note: '',
  input: { ...input, actor: `schedule:${id}`, limitMs: scheduleTimeouts(cadence.everyMs).limitMs },
});
