import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { ENVIRONMENT_KEY, type EnvironmentRecord } from '../../domain/environment.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readEnvironment } from '../cloud/store/environment.ts';
import { fenceReader } from '../cloud/fences.ts';
import { writeSeen } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';

/** What an operation writes of where the names of its environment lead. */
export type EnvironmentNote = Pick<EnvironmentRecord, 'promoted' | 'shares' | 'promotion' | 'updatedAt'> & {
  readonly bucket: string;
  readonly operation: string;
};

export const environmentMutations = ({ s3 }: Pick<Clients, 's3'>) => ({
  /**
   * Writes where the names lead, or may lead while they are moved. Of two promotions the second is refused while the first
   * still holds its zone; one that was terminated holds nothing.
   */
  'environment.note': asActivity(
    'write which zone is promoted',
    async ({ bucket, operation, ...note }: EnvironmentNote) => {
      const signal = Context.current().cancellationSignal;
      const there = await readEnvironment(s3, bucket, signal);
      const other = there?.record.promotion;
      if (other !== undefined && other.operation !== operation) {
        const held = await fenceReader(s3, bucket)(other.zone, signal);
        if (held?.holders?.some((holder) => holder.operation === other.operation))
          throw new ZonewrightError(
            'Conflict',
            `Cannot move the names of the environment: "${other.operation}" is moving them to zone "${other.zone}"`,
          );
      }
      // The note replaces these three fields, also by leaving them out. Fields of a newer release stay.
      const { promoted: _promoted, shares: _shares, promotion: _promotion, ...kept } = there?.record ?? {};
      const record: EnvironmentRecord = { ...kept, format: 1, ...note };
      await writeSeen(s3, { bucket, key: ENVIRONMENT_KEY }, record, there?.etag);
    },
  ),
});
