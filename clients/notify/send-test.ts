import { randomUUID } from 'node:crypto';
import { reasonOf } from '../../domain/failures/failure.ts';
import { send } from './send.ts';
import type { Receiver } from './settings.ts';

/** Tells each receiver once that this is a test; says why one has not heard it. */
export const sendTest = (
  receivers: readonly Receiver[],
  environment: string,
): Promise<{ readonly name: string; readonly error?: string }[]> =>
  Promise.all(
    receivers.map(async (receiver) => {
      const { name } = receiver;
      const said = { event: 'test', text: `A test of "${name}": nothing has happened` } as const;
      const notification = { id: randomUUID(), at: new Date().toISOString(), environment, ...said };
      return send(receiver, notification).then(
        () => ({ name }),
        (error: unknown) => ({ name, error: reasonOf(error) }),
      );
    }),
  );
