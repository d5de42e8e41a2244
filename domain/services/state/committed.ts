/** A roll records its spec when it begins, but only a committed spec is the wanted one. */
import { isEqualJson } from '../../hash.ts';
import type { RecordedService, ServiceVersion } from './record.ts';
import type { Revision } from './revisions.ts';

type Recorded = Pick<RecordedService, 'spec' | 'version' | 'committed'>;

/**
 * The version that every change, restore, recovery and upgrade of a service starts from. If its first deployment was
 * never committed, a service has only that version.
 */
export function committedVersionOf(recorded: Recorded): ServiceVersion {
  const { spec, version } = recorded.committed ?? recorded;
  return { spec, version };
}

/** True while a roll is open, and after one was kept or terminated. */
export function hasUnfinishedRoll({ committed, generations, version }: RecordedService): boolean {
  const [only, ...others] = generations.filter(({ count }) => count > 0);
  return committed !== undefined || others.length > 0 || (only !== undefined && only.version !== version);
}

/** Releases up to 0.4.0 did not record `committed`, so for their unfinished rolls only the revisions can tell. */
const needsRevisions = ({ committed, generations, version }: RecordedService): boolean =>
  committed === undefined && (generations.length !== 1 || generations[0]?.version !== version);

/** Fills in `committed` for a roll of an earlier release. */
export function withCommittedVersion(
  recorded: RecordedService,
  revisions: readonly Revision[],
): RecordedService {
  const running = recorded.generations.map(({ version }) => version);
  const last = needsRevisions(recorded) && revisions.findLast(({ version }) => running.includes(version));
  if (!last || isEqualJson(last.spec, recorded.spec)) return recorded;
  return { ...recorded, committed: { spec: last.spec, version: last.version } };
}

/** Applies `withCommittedVersion` to a zone's services. It reads only the revisions that it needs. */
export async function withCommittedVersions<
  State extends { readonly recorded: Readonly<Record<string, RecordedService>> },
>(state: State, readRevisions: (service: string) => Promise<readonly Revision[]>): Promise<State> {
  const recorded = { ...state.recorded };
  for (const [service, one] of Object.entries(recorded))
    if (needsRevisions(one)) recorded[service] = withCommittedVersion(one, await readRevisions(service));
  return { ...state, recorded };
}
