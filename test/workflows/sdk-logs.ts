import { DefaultLogger, makeTelemetryFilterString, Runtime } from '@temporalio/worker';

let areLogsSilenced = false;

/** Keeps the SDK's logs out of the test output. The SDK keeps that setting for the whole process. */
export function silenceSdkLogs(): void {
  if (areLogsSilenced) return;
  areLogsSilenced = true;
  Runtime.install({
    logger: new DefaultLogger('ERROR', () => undefined),
    telemetryOptions: {
      logging: { filter: makeTelemetryFilterString({ core: 'ERROR', other: 'ERROR' }), forward: {} },
    },
  });
}
