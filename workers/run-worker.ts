import { parseArgs } from 'node:util';
import { loadContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { WORKER_TASK_QUEUE_KINDS, runWorkers, type WorkerTaskQueueKind } from './host.ts';

const isHost = (name: string): name is WorkerTaskQueueKind =>
  (WORKER_TASK_QUEUE_KINDS as readonly string[]).includes(name);

/**
 * Runs a Temporal worker process until it is signalled to stop: `zonewright worker` and `node workers/main.ts`. Its connections
 * come from the context (`ZONEWRIGHT_CONTEXT`).
 *
 * @param args `[--host workflows,aws,pki,keeper] [--take-over] [--attached] [--metrics ADDRESS:PORT] [--record FILE]`
 */
export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      host: { type: 'string', default: WORKER_TASK_QUEUE_KINDS.join(',') },
      'take-over': { type: 'boolean', default: false },
      attached: { type: 'boolean', default: false },
      metrics: { type: 'string' },
      record: { type: 'string' },
    },
  });
  const hosts = values.host.split(',');
  if (!hosts.every(isHost)) {
    throw new ClientError(
      'usage',
      `invalid --host "${values.host}": expected one or more of ${WORKER_TASK_QUEUE_KINDS.join(', ')}`,
    );
  }
  if (values.record !== undefined) process.env['ZONEWRIGHT_RECORD'] = values.record;
  const metrics = values.metrics ?? (process.env['ZONEWRIGHT_METRICS'] || undefined);
  await runWorkers({
    context: loadContext(),
    hosts,
    takesOver: values['take-over'],
    servesAttached: values.attached,
    metrics,
  });
}
