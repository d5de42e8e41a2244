/** Queries several sources and records those that do not respond, so that partial results can still be shown. */
import { ClientError } from '../../connections/errors.ts';
import { isTemporalUnavailable } from '../../connections/temporal-unavailable.ts';
import { reasonOf } from '../../domain/failures/failure.ts';

export interface UnavailableSource {
  /** The source that did not respond, e.g. `EC2` or `Kubernetes`. */
  readonly what: string;
  readonly because: string;
}

export class BestEffortReader {
  readonly unseen: UnavailableSource[] = [];

  /** Runs a query. If the source does not respond, records that and returns `undefined`. */
  async query<T>(what: string, query: () => Promise<T>): Promise<T | undefined> {
    try {
      return await query();
    } catch (error) {
      if (!(error instanceof ClientError) && !isTemporalUnavailable(error)) throw error;
      this.markUnavailable(what, reasonOf(error));
      return undefined;
    }
  }

  markUnavailable(what: string, because: string): void {
    this.unseen.push({ what, because });
  }
}
