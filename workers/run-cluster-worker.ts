/** `zonewright worker --cluster NAME`: only the Temporal worker of one attached cluster. */
import { parseArgs } from 'node:util';
import { NativeConnection } from '@temporalio/worker';
import { attachmentNames } from '../connections/attachments.ts';
import { loadContext } from '../connections/contexts.ts';
import { ClientError } from '../connections/errors.ts';
import { temporalConnectionOptions, temporalUnreachableError } from '../connections/temporal.ts';
import { createClusterWorker } from './cluster-workers.ts';
import { installTemporalRuntime } from './runtime.ts';

/** @param args `--cluster NAME [--metrics ADDRESS:PORT]` */
export async function run(args: readonly string[]): Promise<void> {
  const options = { cluster: { type: 'string', default: '' }, metrics: { type: 'string' } } as const;
  const { cluster, metrics } = parseArgs({ args: [...args], options }).values;
  const context = loadContext();
  if (!attachmentNames(context.name).includes(cluster))
    throw new ClientError(
      'usage',
      `Cannot serve cluster "${cluster}": this user has not attached it on this machine`,
      {
        expectation: `"zonewright etcd attach ${cluster}" first`,
      },
    );
  installTemporalRuntime(metrics);
  const connection = await NativeConnection.connect(temporalConnectionOptions(context)).catch(
    (error: unknown) => Promise.reject(temporalUnreachableError(context, error)),
  );
  await (await createClusterWorker(context, connection, cluster)).run();
  await connection.close();
}
