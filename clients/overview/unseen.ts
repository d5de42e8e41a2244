/** Looks at several places, of which some may not answer: those are named, and keep nothing else from being shown. */
import { ClientError } from '../../connections/errors.ts';
import { isSilence } from '../../connections/silence.ts';
import { reasonOf } from '../../domain/failures/failure.ts';

export interface Unseen {
  /** `EC2`, `Kubernetes` … */
  readonly what: string;
  readonly because: string;
}

export class Looking {
  readonly unseen: Unseen[] = [];

  /** What is found; `undefined` where nobody answers, which is noted. */
  async at<T>(what: string, ask: () => Promise<T>): Promise<T | undefined> {
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof ClientError) && !isSilence(error)) throw error;
      this.note(what, reasonOf(error));
      return undefined;
    }
  }

  note(what: string, because: string): void {
    this.unseen.push({ what, because });
  }
}
