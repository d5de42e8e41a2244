/** What all workers of a process share: how they are seen, and what ends them. */
import { DefaultLogger, Runtime, type RuntimeOptions } from '@temporalio/worker';
import { REQUEST_SECONDS } from '../activities/cloud/aws/request-metrics.ts';
import { sayEntry } from './log.ts';

/** AWS answers most requests within a second; after thirty nobody waits for it any more. */
const BUCKETS = [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];

/**
 * @param metrics `address:port` at which Prometheus finds the metrics of the SDK and ours; there are none without it
 * @throws {Error} when nobody can listen there
 */
export function installRuntime(metrics?: string): void {
  // With `ZONEWRIGHT_DEBUG=1` also what went well.
  const level = process.env['ZONEWRIGHT_DEBUG'] === '1' ? 'DEBUG' : 'INFO';
  const logging = { filter: { core: 'WARN', other: 'ERROR' }, forward: {} } as const;
  const options: RuntimeOptions = {
    workerHeartbeatInterval: '30 seconds',
    shutdownSignals: ['SIGTERM', 'SIGINT'],
    logger: new DefaultLogger(level, sayEntry),
  };
  if (metrics === undefined) {
    Runtime.install({ ...options, telemetryOptions: { logging } });
    return;
  }
  const prometheus = { bindAddress: metrics, histogramBucketOverrides: { [REQUEST_SECONDS]: BUCKETS } };
  try {
    Runtime.install({ ...options, telemetryOptions: { logging, metrics: { prometheus } } });
  } catch (error) {
    throw new Error(`Cannot serve metrics at "${metrics}"`, { cause: error });
  }
}
