import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { NotYet } from '../../domain/errors.ts';
import { holdsLock, withScaleUps, type LockState } from '../../domain/lock/leases.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readLockRecord, writeLockRecord } from '../cloud/store/locks.ts';
import { asActivity } from '../runtime/failures.ts';
import { getOperationLiveness } from './operation-liveness.ts';

export interface ScaleUpsChange {
  readonly zone: string;
  readonly operation: string;
  /** The workflow's time, ISO 8601. */
  readonly at: string;
}

/** Activities by which a lock holder shares its lease with scale-ups. They do nothing if it has lost the lock. */
export const scaleUpMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  { pollMs, bucket }: { readonly pollMs: number; readonly bucket: string },
) => {
  const record = async ({ zone, operation, at }: ScaleUpsChange, allowed: boolean): Promise<LockState> => {
    const signal = Context.current().cancellationSignal;
    const stored = await readLockRecord(s3, bucket, zone, signal);
    const holding = withScaleUps(stored.holding, operation, { allowed, at });
    if (holding !== stored.holding) await writeLockRecord(s3, bucket, holding, stored, signal);
    return holding;
  };
  return {
    'keeper.allowScaleUps': asActivity('let pools grow', async (change: ScaleUpsChange): Promise<void> => {
      await record(change, true);
    }),

    /** Admits no further scale-up, and waits for a running one. Returns true if any has shared the lease. */
    'keeper.stopScaleUps': asActivity(
      'wait for scale-ups',
      async (change: ScaleUpsChange): Promise<boolean> => {
        const holding = await record(change, false);
        const scaleUps = holdsLock(holding, change) ? holding.holders.filter((one) => one.isScaleUp) : [];
        const lives = await getOperationLiveness(temporal, scaleUps);
        const running = scaleUps.find(({ operation }) => lives.get(operation) === 'at work');
        if (running) throw new NotYet(`"${running.workflowId}" is adding nodes`, pollMs);
        return scaleUps.length > 0;
      },
    ),
  };
};
