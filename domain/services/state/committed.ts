/** A roll records its spec when it begins, but only a committed spec is the desired state. */
import type { RecordedService, ServiceVersion } from './record.ts';

type Recorded = Pick<RecordedService, 'spec' | 'version' | 'committed'>;

/**
 * The version that every change, restore, recovery and upgrade of a service starts from. If its first deployment was
 * never committed, a service has only that version.
 */
export function committedVersionOf(recorded: Recorded): ServiceVersion {
  const { spec, version } = recorded.committed ?? recorded;
  return { spec, version };
}

/** True while a roll is open, and after a roll was kept or terminated. */
export function hasUnfinishedRoll({ committed, generations, version }: RecordedService): boolean {
  const [only, ...others] = generations.filter(({ count }) => count > 0);
  return committed !== undefined || others.length > 0 || (only !== undefined && only.version !== version);
}
