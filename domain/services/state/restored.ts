/** Works out the record of a service from the generations that a restore has brought back. */
import { placementAfterNodeRemoval } from '../plan/placement.ts';
import type { ZoneState } from '../plan/zone-state.ts';
import { credentialsOf, secretsOf, type Generation, type RecordedService } from './record.ts';
import type { Revision } from './revisions.ts';

/** A roll records its spec when it begins, but adds a revision only at its commit. */
export function committedSpecOf(
  recorded: Pick<RecordedService, 'spec' | 'version' | 'generations'>,
  revisions: readonly Revision[],
): Pick<RecordedService, 'spec' | 'version'> {
  const running = recorded.generations.map(({ version }) => version);
  const isSettled = running.length === 1 && running[0] === recorded.version;
  const { spec, version } =
    (isSettled ? undefined : revisions.findLast((one) => running.includes(one.version))) ?? recorded;
  return { spec, version };
}

export interface ServiceAtBackup {
  readonly service: string;
  /** What the restored cluster runs. */
  readonly generations: readonly Generation[];
  readonly recorded: RecordedService;
  readonly revisions: readonly Revision[];
}

export function restoredServiceRecord(
  { workers }: Pick<ZoneState, 'workers'>,
  { service, generations, recorded, revisions }: ServiceAtBackup,
): RecordedService {
  const running = { ...recorded, generations: [...generations] };
  const committed = committedSpecOf(running, revisions);
  const { placement } = recorded;
  const placed = {
    ...running,
    ...(placement && { placement: placementAfterNodeRemoval(service, placement, workers) }),
  };
  if (committed.spec === recorded.spec) return placed;
  return {
    ...placed,
    ...committed,
    formerCredentials: credentialsOf(recorded),
    formerSecrets: secretsOf(recorded),
  };
}
