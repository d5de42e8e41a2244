/** What a service was told to be, one time after the other: to look at, and to go back to. */
import { z } from 'zod';
import { isSame } from '../../same.ts';
import { serviceSchema } from '../spec/service.ts';
import { storedFormat } from '../../store/formats.ts';

const revisionSchema = z.object({
  revision: z.number().int().min(1),
  spec: serviceSchema,
  version: z.string(),
  /** Who had the operation done that brought it about, and why. */
  actor: z.string(),
  reason: z.string(),
  operation: z.string(),
  at: z.iso.datetime(),
});
export type Revision = z.output<typeof revisionSchema>;

/** `zones/<zone>/revisions/<service>.json`; it outlives the service, so that one that was removed can come back. */
export const revisionsSchema = z.object({
  format: z.literal(1),
  /** Of the zone's manifest: a zone that is made anew under its old name has other services. */
  zoneCreatedAt: z.string(),
  /** The oldest first. */
  revisions: z.array(revisionSchema),
});
storedFormat(revisionsSchema, { userInput: [serviceSchema] });
export type Revisions = z.output<typeof revisionsSchema>;

export const revisionsKey = (zone: string, service: string): string =>
  `zones/${zone}/revisions/${service}.json`;

/** How many are kept of a service. */
const MOST = 30;

export const currentRevisions = (
  zoneCreatedAt: string,
  stored: Revisions | undefined,
): readonly Revision[] => (stored?.zoneCreatedAt === zoneCreatedAt ? stored.revisions : []);

/** The same with another one; as they are where the last one says the same, so that a repeat adds nothing. */
export function withRevision(
  revisions: readonly Revision[],
  next: Omit<Revision, 'revision'>,
): readonly Revision[] {
  const last = revisions.at(-1);
  if (last && isSame(last.spec, next.spec)) return revisions;
  return [...revisions, { revision: (last?.revision ?? 0) + 1, ...next }].slice(-MOST);
}
