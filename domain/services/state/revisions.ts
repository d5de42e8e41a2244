/** The revision history of a service's specification, for display and for rollbacks. */
import { z } from 'zod';
import { isEqualJson } from '../../hash.ts';
import { serviceSchema } from '../spec/service.ts';
import { declareStoredFormat } from '../../store/formats.ts';

const revisionSchema = z.object({
  revision: z.number().int().min(1),
  spec: serviceSchema,
  version: z.string(),
  /** Who started the operation that applied it, and why. */
  actor: z.string(),
  reason: z.string(),
  operation: z.string(),
  at: z.iso.datetime(),
});
export type Revision = z.output<typeof revisionSchema>;

/** `zones/<zone>/revisions/<service>.json`. It outlives the service, so that a removed service can be restored. */
export const revisionsSchema = z.object({
  format: z.literal(1),
  /** The creation time in the zone manifest. A new zone with the same name starts a new history. */
  zoneCreatedAt: z.string(),
  /** The service's revisions, oldest first. */
  revisions: z.array(revisionSchema),
});
declareStoredFormat(revisionsSchema, { userInput: [serviceSchema] });
export type Revisions = z.output<typeof revisionsSchema>;

export const revisionsKey = (zone: string, service: string): string =>
  `zones/${zone}/revisions/${service}.json`;

/** The number of revisions kept per service. */
const MAX_REVISIONS = 30;

export const currentRevisions = (
  zoneCreatedAt: string,
  stored: Revisions | undefined,
): readonly Revision[] => (stored?.zoneCreatedAt === zoneCreatedAt ? stored.revisions : []);

/** Appends a revision, unless the last one has the same specification. This makes retries idempotent. */
export function withRevision(
  revisions: readonly Revision[],
  next: Omit<Revision, 'revision'>,
): readonly Revision[] {
  const last = revisions.at(-1);
  if (last && isEqualJson(last.spec, next.spec)) return revisions;
  return [...revisions, { revision: (last?.revision ?? 0) + 1, ...next }].slice(-MAX_REVISIONS);
}
