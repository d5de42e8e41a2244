import { isEqualJson } from '../../domain/hash.ts';
import type { Revision } from '../../domain/services/state/revisions.ts';
import { committedSpecOf, servicesNamed, type ZoneState } from '../../domain/services/state/zone-state.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { readStoredRevisions, requireService } from '../zones/zone-state.ts';
import { hasNoDeployment } from '../../domain/services/spec/without-deployment.ts';

/**
 * Reads a service's revisions, oldest first. Also works for a removed service.
 *
 * @throws {ClientError} if the zone never had this service
 */
export async function readRevisions(
  context: ZonewrightContext,
  state: ZoneState,
  service: string,
): Promise<readonly Revision[]> {
  const revisions = await withAws(context, (aws) =>
    readStoredRevisions(aws, context.store.bucket, state, service),
  );
  if (revisions.length === 0) requireService(state.recorded, service, state.zone);
  return revisions;
}

/** Before its first Deployment, an application can have had its revisions under its own name. */
export async function readRevisionsToRollBack(
  context: ZonewrightContext,
  state: ZoneState,
  name: string,
): Promise<{ readonly service: string; readonly revisions: readonly Revision[] }> {
  const [service] = servicesNamed(state, name);
  const revisions = await readRevisions(context, state, service);
  if (service === name || revisions.length > 1) return { service, revisions };
  const earlier = await withAws(context, (aws) =>
    readStoredRevisions(aws, context.store.bucket, state, name),
  );
  const { spec } = earlier.at(-1) ?? {};
  const isFirstDeployment = hasNoDeployment(spec) && spec?.from?.application === name;
  return isFirstDeployment && state.recorded[service]?.committed === undefined
    ? { service: name, revisions: earlier }
    : { service, revisions };
}

/**
 * Selects the revision to roll back to.
 *
 * @param to the revision number. Default: the latest revision that differs from the committed spec.
 * @throws {ClientError} if there is no such revision
 */
export function selectRollbackRevision(
  revisions: readonly Revision[],
  { recorded }: Pick<ZoneState, 'recorded'>,
  service: string,
  to: number | undefined,
): Revision {
  const committed = committedSpecOf({ recorded }, service);
  // Ignore `isSuperseded`, which is not a change to the service itself.
  const now = committed?.from
    ? { ...committed, from: { ...committed.from, isSuperseded: undefined } }
    : committed;
  const found = revisions.findLast((one) =>
    to === undefined ? !isEqualJson(one.spec, now) : one.revision === to,
  );
  if (found) return found;
  const known = revisions.map(({ revision }) => revision);
  const [wanted, expectation] =
    to === undefined
      ? ['there is no other revision', 'an earlier revision with a different spec']
      : [
          `there is no revision ${to}`,
          known.length === 0 ? 'a revision; none is stored' : `one of ${known.join(', ')}`,
        ];
  throw new ClientError('usage', `Cannot roll "${service}" back: ${wanted}`, { expectation });
}
