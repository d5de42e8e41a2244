/** Serves metrics and sends notifications inside `serve`. Separate processes would take 100 MiB more. */
import { once } from 'node:events';
import { withServerAws } from '../../connections/aws.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { MetricsExporter, serveMetrics } from '../metrics/exporter.ts';
import { Notifier } from '../notify/notifier.ts';
import { readNotificationReceivers } from '../notify/settings.ts';
import type { ServeSettings } from './processes.ts';

/** Runs until `signal` aborts. */
export async function runMonitoring(
  { context, metrics, notifyFile }: ServeSettings,
  log: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const receivers = notifyFile === undefined ? [] : await readNotificationReceivers(notifyFile);
  const session = { context, client: await connectTemporal(context) };
  try {
    const server = await serveMetrics(
      new MetricsExporter(session, (line) => log(`[metrics] ${line}`)),
      metrics,
    );
    if (receivers.length > 0)
      await withServerAws(context, (aws) =>
        new Notifier({ session, aws, receivers, log: (line) => log(`[notify] ${line}`) }).run(signal),
      );
    if (!signal.aborted) await once(signal, 'abort');
    server.close();
    server.closeAllConnections();
  } finally {
    await session.client.connection.close();
  }
}
