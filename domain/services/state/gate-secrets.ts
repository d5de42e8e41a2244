/** The secrets that metric gates authenticate with. Only borders receive them, since gates are evaluated there. */
import type { ServiceSpec } from '../spec/service.ts';

/** The request id under which a border asks the certificate signer for the secrets of metric gates. */
export const GATE_SECRETS_REQUEST_ID = 'metric-gates';

/** The names of the secrets that the gates of these services use, each once. */
export const gateSecretNames = (specs: readonly Pick<ServiceSpec, 'strategy'>[]): string[] => [
  ...new Set(specs.flatMap(({ strategy }) => strategy?.gate?.auth?.secret ?? [])),
];
