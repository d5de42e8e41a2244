/** Temporal workers list the ids of their payload keys in their identity, so clients can tell what they can decrypt. */
import type { Client } from '@temporalio/client';
import type { PayloadCodec } from '@temporalio/common';
import { hostname } from 'node:os';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { ClientError } from '../errors.ts';
import { listRecentPollers } from '../pollers.ts';
import type { EncryptionCodec } from './codec.ts';

/** Temporal's default identity `<pid>@<host>`, with the key ids after the pid: `812+key-3f9a61c07b2e@host`. */
export const workerIdentity = ({ keyIds }: EncryptionCodec): string =>
  `${[process.pid, ...keyIds].join('+')}@${hostname()}`;

export interface WorkerKeys {
  readonly identity: string;
  readonly keyIds: readonly string[];
}

/** Lists the running Temporal workers of a role, with their payload keys. */
export async function listWorkerKeys(client: Client, role: keyof typeof TASK_QUEUES): Promise<WorkerKeys[]> {
  const tasks = role === 'workflows' ? 'workflows' : 'activities';
  const pollers = await listRecentPollers(client, TASK_QUEUES[role], tasks);
  return pollers.map((poller) => {
    const identity = poller.identity ?? '';
    return { identity, keyIds: identity.replace(/@.*/, '').split('+').slice(1) };
  });
}

/**
 * Returns a codec that refuses to encrypt if workflow workers are running and none has the key. An operation that
 * received such a payload would stand still until its workers had the key.
 */
export function refusingKeyUnknownToWorkers(codec: EncryptionCodec, client: Client): PayloadCodec {
  const { encryptWith } = codec;
  if (encryptWith === undefined) return codec;
  let isKnown = false;
  return {
    decode: (payloads) => codec.decode(payloads),
    async encode(payloads) {
      if (!isKnown && payloads.length > 0) {
        const workers = await listWorkerKeys(client, 'workflows');
        isKnown = workers.some(({ keyIds }) => keyIds.includes(encryptWith));
        if (!isKnown && workers.length > 0)
          throw new ClientError(
            'usage',
            `Cannot encrypt with payload key "${encryptWith}": no running Temporal worker has it`,
            {
              expectation:
                'this key in "payloadEncryption.keys" of the workers\' context, and restarted workers',
            },
          );
      }
      return codec.encode(payloads);
    },
  };
}
