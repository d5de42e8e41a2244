/** The Temporal runtime that all workers of a process share: logging, metrics and shutdown signals. */
import { DefaultLogger, Runtime, type RuntimeOptions } from '@temporalio/worker';
import { AWS_REQUEST_SECONDS_METRIC } from '../activities/cloud/aws/request-metrics.ts';
import { writeSdkLog, muteLog } from './log.ts';

/** Histogram buckets in seconds. Most AWS requests take under a second, and they time out after thirty. */
const BUCKETS = [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];

/**
 * Installs the process-wide Temporal runtime.
 *
 * @param metrics `address:port` for the SDK's and zonewright's Prometheus metrics (default: no metrics)
 * @throws {Error} if that address cannot be bound
 */
export function installTemporalRuntime(metrics?: string): void {
  const level = process.env['ZONEWRIGHT_DEBUG'] === '1' ? 'DEBUG' : 'INFO';
  const logging = { filter: { core: 'WARN', other: 'ERROR' }, forward: {} } as const;
  const options: RuntimeOptions = {
    workerHeartbeatInterval: '30 seconds',
    shutdownSignals: ['SIGTERM', 'SIGINT'],
    logger: new DefaultLogger(level, writeSdkLog),
  };
  if (metrics === undefined) {
    Runtime.install({ ...options, telemetryOptions: { logging } });
    return;
  }
  const prometheus = {
    bindAddress: metrics,
    histogramBucketOverrides: { [AWS_REQUEST_SECONDS_METRIC]: BUCKETS },
  };
  try {
    Runtime.install({ ...options, telemetryOptions: { logging, metrics: { prometheus } } });
  } catch (error) {
    throw new Error(`Cannot serve metrics at "${metrics}"`, { cause: error });
  }
}

/** Installs the runtime in the process of a one-shot command, which handles signals and shows failures itself. */
export function installQuietTemporalRuntime(): void {
  if (process.env['ZONEWRIGHT_DEBUG'] !== '1') muteLog();
  const logging = { filter: { core: 'ERROR', other: 'ERROR' }, forward: {} } as const;
  Runtime.install({
    shutdownSignals: [],
    logger: new DefaultLogger('INFO', writeSdkLog),
    telemetryOptions: { logging },
  });
}
