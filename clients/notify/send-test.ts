import { randomUUID } from 'node:crypto';
import { reasonOf } from '../../domain/failures/failure.ts';
import { sendNotification } from './send.ts';
import type { NotificationReceiver } from './settings.ts';

/** Sends one test notification to each receiver, and returns the error of each failed delivery. */
export const sendTestNotifications = (
  receivers: readonly NotificationReceiver[],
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
      return sendNotification(receiver, notification).then(
        () => ({ name }),
        (error: unknown) => ({ name, error: reasonOf(error) }),
      );
    }),
  );
