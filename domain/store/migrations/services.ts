/** A service in `zones/<zone>/services.json`, in its revisions, or in a backup's copy of them. */
import { isEqualJson } from '../../hash.ts';
import type { RecordedService } from '../../services/state/record.ts';
import type { Revision } from '../../services/state/revisions.ts';

/** Releases up to 0.4.0 did not record `committed`, so for their unfinished rolls only the revisions can tell. */
export const needsRevisions = ({ committed, generations, version }: RecordedService): boolean =>
  committed === undefined && (generations.length !== 1 || generations[0]?.version !== version);

/** Fills in `committed` with the last revision that still runs. */
export function withCommittedVersion(
  recorded: RecordedService,
  revisions: readonly Revision[],
): RecordedService {
  const running = recorded.generations.map(({ version }) => version);
  const last = needsRevisions(recorded) && revisions.findLast(({ version }) => running.includes(version));
  if (!last || isEqualJson(last.spec, recorded.spec)) return recorded;
  return { ...recorded, committed: { spec: last.spec, version: last.version } };
}
