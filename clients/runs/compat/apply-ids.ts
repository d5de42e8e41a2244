/** Up to 0.4.0, every `service apply` had the id `services-ZONE`. An application's is now `services-ZONE-APPLICATION`. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '@temporalio/client';
import { printDeprecationWarning } from '../../../connections/deprecation.ts';
import { ClientError } from '../../../connections/errors.ts';
import { UnknownOperation } from '../../../planning/runs/describe.ts';
import {
  describeOperation,
  listOperations,
  type OperationSummary,
} from '../../../planning/runs/operations.ts';

/** Temporal's list can lack a workflow that has just started. */
const LIST_DELAY_MS = 1_000;
/** Temporal lists open workflows first, and then those that ended last. */
const MAX_LISTED = 200;

export type OperationUse = 'read' | 'control';

export const zoneOfApplyId = (name: string): string | undefined => /^services-(zone\d\d)$/.exec(name)?.[1];

const isOpen = ({ endedAt }: OperationSummary): boolean => endedAt === undefined;

/**
 * Resolves an id that a user has given. `services-ZONE` selects the open operation with exactly that id, or else the zone's
 * newest apply. Any other id is returned unchanged.
 *
 * @throws {ClientError} if a control could be meant for several open releases
 */
export async function resolveApplyId(client: Client, name: string, use: OperationUse): Promise<string> {
  const zone = zoneOfApplyId(name);
  if (zone === undefined) return name;
  const exact = await describeOperation(client, name).catch((error: unknown) => {
    if (error instanceof UnknownOperation) return undefined;
    throw error;
  });
  if (exact && isOpen(exact)) return name;
  const releases = await listReleases(client, zone, `${name}-`);
  const [newest] = releases;
  if (newest === undefined || (exact && exact.startedAt > newest.startedAt)) return name;
  const open = releases.filter(isOpen).map(({ id }) => id);
  if (use === 'control' && open.length > 1)
    throw new ClientError(
      'refused',
      `Cannot tell which operation "${name}" means: several applications are being released`,
      {
        expectation: `one of ${open.join(', ')}`,
      },
    );
  printDeprecationWarning(`operation id "${name}": use "${newest.id}"`);
  return newest.operation;
}

/** Newest first. */
async function listReleases(client: Client, zone: string, prefix: string): Promise<OperationSummary[]> {
  const list = async (): Promise<OperationSummary[]> => {
    const all = await listOperations(client, { zone, type: 'ApplyServices', all: true, limit: MAX_LISTED });
    return all.filter(({ id }) => id.startsWith(prefix));
  };
  const found = await list();
  return found.some(isOpen) ? found : sleep(LIST_DELAY_MS).then(list);
}
