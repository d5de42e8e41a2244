import { splitHostPort } from '../domain/network/host-port.ts';
import type { ProbeParameters } from '../domain/plans/zone/proxy-probe.ts';
import { pythonProgram } from './python.ts';
import { compactPython, onceAfterCloudInit, renderCloudConfig } from './user-data.ts';

/** Long enough for a zone proxy that is restarting. */
const RETRY_SECONDS = 30;

/** User data of an instance that connects to the zone proxy. It writes a `bootTestResultSchema` document and powers off. */
export function probeUserData({ address, expiresAt, ...parameters }: ProbeParameters): string {
  return renderCloudConfig(
    `probe of "${address}"`,
    onceAfterCloudInit('probe', compactPython(pythonProgram('store', 'session', 'probe')), {
      ...parameters,
      ...splitHostPort(address),
      retrySeconds: RETRY_SECONDS,
    }),
    expiresAt,
  );
}
