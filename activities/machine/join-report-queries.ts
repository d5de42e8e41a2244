import { Context } from '@temporalio/activity';
import {
  joinPhaseReportSchema,
  zoneStoreKeysOfMachine,
  type JoinPhaseReport,
} from '../../domain/machine-config.ts';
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
    }: Machine): Promise<{ readonly isReady: boolean; readonly detail?: string }> => {
      const key = zoneStoreKeysOfMachine(`${roleId}:${instanceId}`, storePrefix).phase;
      const object = await readObject(s3, { bucket, key }, Context.current().cancellationSignal);
      const { phase, detail } = parseJoinReport(object?.text) ?? {};
      return {
        isReady: phase === 'ready',
        ...(detail && { detail: printable(truncateMiddle(detail, MAX_DETAIL_LENGTH)) }),
      };
    },
  ),
});
