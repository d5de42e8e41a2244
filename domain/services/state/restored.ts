/** Works out the record and the routing of a service from the generations that a restore has brought back. */
import { placementAfterNodeRemoval } from '../spec/placement.ts';
import type { ZoneState } from './zone-state.ts';
import { withCommittedVersion } from '../../store/migrations/services.ts';
import { committedVersionOf } from './committed.ts';
import { credentialsOf, secretsOf, type Generation, type RecordedService } from './record.ts';
import type { Revision } from './revisions.ts';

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
  const { committed: stored, placement, ...others } = recorded;
  const running = {
    ...others,
    generations: [...generations],
    ...(placement && { placement: placementAfterNodeRemoval(service, placement, workers) }),
  };
  if (stored === null) return { ...running, committed: null };
  // The record can be newer than the restored cluster, and so can the version that it names as committed.
  const committed = generations.some(({ version }) => version === stored?.version)
    ? committedVersionOf(recorded)
    : committedVersionOf(withCommittedVersion(running, revisions));
  if (committed.spec === recorded.spec) return running;
  const former = { formerCredentials: credentialsOf(recorded), formerSecrets: secretsOf(recorded) };
  return { ...running, ...committed, ...former };
}

/** The traffic split that gives all requests to the committed version. `undefined` if there is nothing to divide. */
export function splitForCommittedVersion(
  recorded: RecordedService,
): { readonly first: number; readonly percent: number } | undefined {
  const { version } = committedVersionOf(recorded);
  const running = recorded.generations.filter(({ count }) => count > 0);
  const committed = running.find((one) => one.version === version);
  if (committed === undefined) return undefined;
  const rejected = running.find((one) => one.version !== version && one.first > committed.first);
  if (rejected) return { first: rejected.first, percent: 0 };
  return committed === running[0] ? undefined : { first: committed.first, percent: 100 };
}
