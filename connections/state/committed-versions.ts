import type { RecordedService } from '../../domain/services/state/record.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import { needsRevisions, withCommittedVersion } from '../../domain/store/migrations/services.ts';

/** Applies `withCommittedVersion` to a zone's services. It reads only the revisions that it needs. */
export async function withCommittedVersions<
  State extends { readonly recorded: Readonly<Record<string, RecordedService>> },
>(state: State, readRevisions: (service: string) => Promise<readonly Revision[]>): Promise<State> {
  const recorded = { ...state.recorded };
  for (const [service, one] of Object.entries(recorded))
    if (needsRevisions(one)) recorded[service] = withCommittedVersion(one, await readRevisions(service));
  return { ...state, recorded };
}
