/** A webhook server that records notifications and rejects any without a valid signature. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import type { Notification } from '../../../clients/notify/notification.ts';

const KEY = Buffer.alloc(32, 7);
export const SECRET = `whsec_${KEY.toString('base64')}`;

export interface ReceivedNotification {
  readonly id: string;
  readonly text: string;
  readonly body: Notification & { readonly format: string };
}

export class WebhookReceiver {
  readonly received: ReceivedNotification[] = [];
  readonly settings: { readonly url: string; readonly secret: string };

  private constructor(port: number) {
    this.settings = { url: `http://127.0.0.1:${port}/hook`, secret: 'HOOK_SECRET' };
  }

  /** @param answers HTTP statuses for the first requests, or `silence` for no response; later requests get 204 */
  static async open(t: TestContext, answers: readonly (number | 'silence')[] = []): Promise<WebhookReceiver> {
    const left = [...answers];
    const server = createServer((request, response) => {
      void text(request).then((payload) => {
        const [id, seconds, signed] = ['id', 'timestamp', 'signature'].map((name) =>
          String(request.headers[`webhook-${name}`]),
        );
        const expected = createHmac('sha256', KEY).update(`${id}.${seconds}.${payload}`).digest('base64');
        if (signed !== `v1,${expected}` || Math.abs(Date.now() / 1_000 - Number(seconds)) > 60)
          return response.writeHead(401).end();
        receiver.received.push({
          id: String(id),
          text: payload,
          body: JSON.parse(payload) as ReceivedNotification['body'],
        });
        const answer = left.shift() ?? 204;
        return answer === 'silence' ? response : response.writeHead(answer).end();
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const receiver = new WebhookReceiver((server.address() as AddressInfo).port);
    t.after(() => {
      server.close();
      server.closeAllConnections();
      assert.deepEqual(left, [], 'every planned response was used');
    });
    return receiver;
  }
}
