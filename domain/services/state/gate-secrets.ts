/** The secrets that metric gates authenticate with. Only borders receive them, since gates are evaluated there. */
import type { ServiceSpec } from '../spec/service.ts';

/** The request id under which a border asks the certificate signer for the secrets of metric gates. */
export const REQUEST_ID_FOR_METRIC_GATE_SECRETS = 'metric-gates';

/** The names of the secrets that the gates of these services use, each once. */
export const secretNamesUsedByMetricGates = (specs: readonly Pick<ServiceSpec, 'strategy'>[]): string[] => [
  ...new Set(specs.flatMap(({ strategy }) => strategy?.gate?.auth?.secret ?? [])),
];
