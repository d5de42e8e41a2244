import { randomUUID } from 'node:crypto';
import { reasonOf } from '../../domain/failures/failure.ts';
import { send } from './send.ts';
import type { Receiver } from './settings.ts';

/** Sends one test notification to each receiver, and returns the error of each failed delivery. */
export const sendTest = (
  receivers: readonly Receiver[],
  environment: string,
): Promise<{ readonly name: string; readonly error?: string }[]> =>
  Promise.all(
    receivers.map(async (receiver) => {
      const { name } = receiver;
      const content = {
        event: 'test',
        text: `Test notification for "${name}": no action is needed`,
      } as const;
      const notification = { id: randomUUID(), at: new Date().toISOString(), environment, ...content };
      return send(receiver, notification).then(
        () => ({ name }),
        (error: unknown) => ({ name, error: reasonOf(error) }),
      );
    }),
  );
