/** What an operation asks when a restore of Temporal's database may have revived it after a user terminated it. */
import { condition, setHandler } from '@temporalio/workflow';
import { isStartedBySchedule, isStartedByZoneWatch } from '../../domain/operations/definition.ts';
import { isForAutoscaling } from '../../domain/autoscaling/watch.ts';
import { markFailureAsNoRollback } from './failure-types.ts';
import { restoredSignal } from './messages.ts';
import { askUser, createDeclinedFailure, type QuestionContext } from './questions.ts';

const SITUATION =
  "Temporal's database was restored from a backup, and a user may have terminated this operation after that backup.";
const NOT_CONTINUED = "The operation was not continued after the restore of Temporal's database";

type RestoredOperation = QuestionContext & { hasForgottenSteps: boolean };

export class RestoreConfirmation {
  readonly #operation: RestoredOperation;
  /** True from the signal about a restore until the user has answered. */
  isNeeded = false;
  /** True while the operation does not hold the zone lock that it needs. It then asks when it is granted the lock. */
  awaitsLock: boolean;
  #isAsking = false;
  /** True from the signal about a restore until a user has said that the operation is to continue. */
  #isUnconfirmed = false;

  constructor(operation: RestoredOperation) {
    this.#operation = operation;
    this.awaitsLock = operation.row.conflicts !== 'nothing';
  }

  installHandler(): void {
    const { input } = this.#operation;
    setHandler(restoredSignal, () => {
      this.#isUnconfirmed = this.#operation.hasForgottenSteps = true;
      // A schedule or a watch would start the same work again after a termination.
      this.isNeeded = !(
        isStartedBySchedule(input.actor) ||
        isStartedByZoneWatch(input.actor) ||
        isForAutoscaling(input)
      );
    });
  }

  /** True if an operation that is under way must ask now. It asks where a pause would stop it. */
  get isDue(): boolean {
    const { status, ending } = this.#operation;
    return (
      this.isNeeded &&
      !this.awaitsLock &&
      ending === undefined &&
      status.phase !== 'undoing' &&
      status.whyPauseWaits === undefined
    );
  }

  /**
   * True if a failure must not be rolled back, because its cause may be a step that had already succeeded. An operation of a
   * watch that holds the zone lock is the exception: the fence refuses its undos if it had ended.
   */
  get forbidsRollback(): boolean {
    return this.isNeeded || (this.#isUnconfirmed && this.#operation.row.conflicts === 'nothing');
  }

  /** Asks before the first step under a newly granted lock. */
  async askBeforeStart(): Promise<void> {
    this.#operation.hasForgottenSteps = true;
    const choice = await askUser(this.#operation, {
      id: 'revived',
      text: `${SITUATION} Continue it?`,
      choices: ['continue', 'abort'],
      default: 'abort',
    });
    if (choice !== 'continue') throw createDeclinedFailure(NOT_CONTINUED);
    this.isNeeded = this.#isUnconfirmed = false;
  }

  /**
   * Asks between two steps, once for all concurrent steps. The default undoes nothing, like a termination: the operation
   * may have passed a commit point after the backup, and a rollback would then remove what is in use.
   */
  async askMidway(): Promise<void> {
    while (this.#isAsking) await condition(() => !this.#isAsking);
    if (!this.isDue) return;
    this.#isAsking = true;
    try {
      const choice = await askUser(this.#operation, {
        id: 'revived-midway',
        text: `${SITUATION} Continue it, or end it and keep what it has done?`,
        choices: ['continue', 'keep'],
        default: 'keep',
      });
      this.isNeeded = this.#isUnconfirmed = false;
      if (choice !== 'continue')
        this.#operation.end(markFailureAsNoRollback(createDeclinedFailure(NOT_CONTINUED)));
    } finally {
      this.#isAsking = false;
    }
  }
}
