import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { ENVIRONMENT_KEY, type EnvironmentRecord } from '../../domain/environment.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readEnvironmentDnsState } from '../cloud/store/environment.ts';
import { createFencingTokenReader } from '../cloud/fences.ts';
import { writeIfUnchanged } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';

/** An update to the environment record, which stores the zones that the environment's DNS records point at. */
export type EnvironmentDnsStateUpdate = Pick<
  EnvironmentRecord,
  'promoted' | 'shares' | 'promotion' | 'updatedAt'
> & {
  readonly bucket: string;
  readonly operation: string;
};

export const environmentMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /**
   * Records which zones the environment's DNS records point at, or might point at while a promotion is running.
   * Fails with `Conflict` while another promotion still holds its zone's lock. A terminated promotion holds no lock.
   */
  'environment.note': asActivity(
    'record the promoted zone',
    async ({ bucket, operation, ...note }: EnvironmentDnsStateUpdate) => {
      const signal = Context.current().cancellationSignal;
      const stored = await readEnvironmentDnsState(s3, bucket, signal);
      const other = stored?.record.promotion;
      if (other !== undefined && other.operation !== operation) {
        const held = await createFencingTokenReader(s3, bucket)(other.zone, signal);
        if (held?.holders?.some((holder) => holder.operation === other.operation))
          throw new ZonewrightError(
            'Conflict',
            `Cannot update the environment's DNS records: "${other.operation}" is pointing them at zone "${other.zone}"`,
          );
      }
      // The update replaces these three fields, even if it omits them. Fields written by a newer release are preserved.
      const { promoted: _promoted, shares: _shares, promotion: _promotion, ...kept } = stored?.record ?? {};
      const record: EnvironmentRecord = { ...kept, format: 1, ...note };
      await writeIfUnchanged(s3, { bucket, key: ENVIRONMENT_KEY }, record, stored?.etag);
    },
  ),
});
