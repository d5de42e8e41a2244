import { Context } from '@temporalio/activity';
import {
  joinPhaseReportSchema,
  zoneStoreKeysOfMachine,
  type JoinPhaseReport,
} from '../../domain/machine-config.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { truncateMiddle } from '../../domain/failures/failure.ts';
import { printable } from '../../domain/text/printable.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readObject } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

type Machine = Pick<PlanOf<'machine-certificates'>, 'roleId' | 'instanceId' | 'storePrefix'>;

const MAX_DETAIL_LENGTH = 800;

/** A machine writes its own report, so a malformed one counts as missing. */
export function parseJoinReport(text: string | undefined): JoinPhaseReport | undefined {
  try {
    return parseStoredJsonText(joinPhaseReportSchema, text ?? '', 'a join report');
  } catch {
    return undefined;
  }
}

/** How long the join agent waits for its units to be healthy. */
const HEALTH_MS = 5 * MINUTE;

/** How long the agent will still wait. It begins to wait late if it first tries a newer etcd on a copy of the data. */
function timeLeftMs({ phase, detail = '', history }: JoinPhaseReport): number {
  if (detail.startsWith('failed: ')) return 0;
  if (phase === 'units') return HEALTH_MS;
  const began = phase === 'health' && history.findLast((one) => one.phase === phase)?.at;
  return began ? Math.min(HEALTH_MS, Date.parse(began) + HEALTH_MS - Date.now()) : 0;
}

export const joinReportQueries = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /** Returns whether a machine has reported that its units are healthy, or else what it waits for. Needs no border. */
  'machine.report': asActivity(
    'read the join report',
    async ({
      roleId,
      instanceId,
      storePrefix,
    }: Machine): Promise<{
      readonly isReady: boolean;
      readonly detail?: string;
      readonly needsMs?: number;
    }> => {
      const key = zoneStoreKeysOfMachine(`${roleId}:${instanceId}`, storePrefix).phase;
      const object = await readObject(s3, { bucket, key }, Context.current().cancellationSignal);
      const report = parseJoinReport(object?.text);
      const { phase, detail } = report ?? {};
      const needsMs = report ? timeLeftMs(report) : 0;
      return {
        isReady: phase === 'ready',
        ...(needsMs > MINUTE / 2 && { needsMs }),
        ...(detail && { detail: printable(truncateMiddle(detail, MAX_DETAIL_LENGTH)) }),
      };
    },
  ),
});
