import { isEqualJson } from '../../domain/hash.ts';
import { committedSpecOf, type ZoneState } from '../../domain/services/state/zone-state.ts';
import { hasSameManifests, applicationOf } from '../../domain/services/spec/deployment.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readRevisions } from './revisions.ts';
import { hasNoDeployment } from '../../domain/services/spec/without-deployment.ts';

/**
 * A rollback to other manifests takes the whole application back. Returns the specs that its other services had then.
 *
 * @param revision `undefined` when rolling back a release that was not committed
 */
export async function othersAtRevision(
  context: ZonewrightContext,
  state: ZoneState,
  service: string,
  revision: Revision | undefined,
): Promise<ServicesSpec> {
  const current = state.recorded[service]?.spec;
  const application = applicationOf(current);
  if (application === undefined || hasSameManifests(revision?.spec.from, current?.from)) return {};
  if (revision && revision.spec.from === undefined) return {};
  if (hasNoDeployment(revision?.spec ?? committedSpecOf(state, service))) return {};
  const others: ServicesSpec = {};
  for (const [other, { spec, committed }] of Object.entries(state.recorded)) {
    if (other === service || applicationOf(spec) !== application) continue;
    const earlier = revision
      ? (await readRevisions(context, state, other)).findLast(
          ({ at, operation }) => at <= revision.at || operation === revision.operation,
        )?.spec
      : committed && committedSpecOf(state, other);
    if (earlier?.from && !hasNoDeployment(earlier) && (committed || !isEqualJson(earlier, spec)))
      others[other] = earlier;
  }
  return others;
}
