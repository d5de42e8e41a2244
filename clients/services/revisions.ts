import { isSame } from '../../domain/same.ts';
import {
  currentRevisions,
  revisionsKey,
  revisionsSchema,
  type Revision,
} from '../../domain/services/state/revisions.ts';
import type { ZoneState } from '../../domain/services/plan/zone-state.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { readDocument } from '../../connections/zone-store.ts';
import { mustKnow } from './zone-state.ts';

/**
 * What a service was told to be, the oldest first; also of one that was removed.
 *
 * @throws {ClientError} when the zone never had such a service
 */
export async function readRevisions(
  context: ZonewrightContext,
  { zone, zoneCreatedAt, recorded }: ZoneState,
  service: string,
): Promise<readonly Revision[]> {
  const object = { bucket: context.store.bucket, key: revisionsKey(zone, service) };
  const stored = await withAws(context, (aws) => readDocument(aws, object, revisionsSchema, 'revisions'));
  const revisions = currentRevisions(zoneCreatedAt, stored);
  if (revisions.length === 0) mustKnow(recorded, service, zone);
  return revisions;
}

/**
 * The revision to go back to.
 *
 * @param to its number; without it the last one that says something else than what runs
 * @throws {ClientError} when there is none
 */
export function revisionBefore(
  revisions: readonly Revision[],
  { recorded }: Pick<ZoneState, 'recorded'>,
  service: string,
  to: number | undefined,
): Revision {
  const now = recorded[service]?.spec;
  const found = revisions.findLast((one) =>
    to === undefined ? !isSame(one.spec, now) : one.revision === to,
  );
  if (found) return found;
  const known = revisions.map(({ revision }) => revision);
  const [wanted, expectation] =
    to === undefined
      ? ['there is no other revision', 'one that was applied before']
      : [
          `there is no revision ${to}`,
          known.length === 0 ? 'a revision; none is kept' : `one of ${known.join(', ')}`,
        ];
  throw new ClientError(EXIT.usage, `Cannot roll "${service}" back: ${wanted}`, { expectation });
}
