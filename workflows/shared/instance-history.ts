/** Watches the instances of services by polling, for every operation that promises a period of health. */
import { ApplicationFailure, sleep } from '@temporalio/workflow';
import { compareInstances, instanceFailureText } from '../../domain/services/health/instance-changes.ts';
import type { InstanceState } from '../../domain/services/state/instances.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { isSurgePodNumber } from '../../domain/discovery/traffic.ts';

interface ServiceInZone {
  readonly zone: string;
  readonly service: string;
}

/** Compares a service's instances from one poll to the next. */
export class InstanceHistory {
  readonly #target: ServiceInZone;
  #last: readonly InstanceState[] | undefined;

  constructor(target: ServiceInZone) {
    this.#target = target;
  }

  /**
   * Returns whether the instances have been healthy and in place since the last poll.
   *
   * @param isExcused true while the zone has a fault that could explain a failed instance
   * @throws {ApplicationFailure} `GateFailed` if an instance has restarted or lost its health
   */
  async look(isExcused = false): Promise<boolean> {
    const { zone, service } = this.#target;
    const options = { ...SHORT_ACTIVITY_OPTIONS, summary: `checking the instances of ${service}` };
    const all = await scheduleReadOnlyActivity['service.instances']({ service }, options, zone);
    const now = all.filter(({ instance }) => !isSurgePodNumber(instance));
    const { failed, isDisturbed } = compareInstances(this.#last ?? now, now);
    this.#last = now;
    if (failed === undefined || isExcused) return !isDisturbed && failed === undefined;
    throw ApplicationFailure.nonRetryable(
      instanceFailureText(this.#target, failed, failed.because),
      'GateFailed',
    );
  }
}

/** Each poll adds to the workflow history. Restarts between two polls are still noticed. */
const POLLS = 10;

/** Polls instances until all have been healthy for `seconds` without a break. @param text names the instances */
export async function pollUntilHealthyFor(
  histories: readonly InstanceHistory[],
  text: string,
  seconds: number,
  giveUpSeconds: number,
): Promise<void> {
  const ms = seconds * 1_000;
  const deadline = Date.now() + (2 * seconds + giveUpSeconds) * 1_000;
  for (let [until, disturbed] = [Date.now() + ms, 0]; ;) {
    const looks = await Promise.all(histories.map((history) => history.look()));
    if (looks.includes(false)) [until, disturbed] = [Date.now() + ms, disturbed + 1];
    if (Date.now() >= until) return;
    if (Date.now() >= deadline)
      throw ApplicationFailure.nonRetryable(
        `Gave up waiting for ${text} to stay healthy for ${seconds} s: some are missing, unhealthy or not registered`,
        'GaveUp',
      );
    const pauseMs = Math.min((ms * histories.length) / POLLS, until - Date.now());
    await sleep(Math.max(pauseMs, (disturbed + 1) * 1_000), { summary: `watching ${text}` });
  }
}
