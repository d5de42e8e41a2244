import type { ContextFile } from '../../../domain/context.ts';
import { CONTROL_PLANE_PORTS } from '../../../domain/control-plane/machine.ts';
import { ownCaFiles } from '../../project/templates.ts';

/** Where the machine serves the Temporal UI to the proxy, and `zonewright temporal ui` to a user. */
export const TEMPORAL_UI = 'http://localhost:8233';

type ZoneProxySettings = Required<
  Omit<NonNullable<ContextFile['zoneProxy']>, 'checkReachability' | 'formerNamespaces'>
>;

/** The `zoneProxy` of a context whose control plane has this Elastic IP address. */
export function zoneProxyAt(address: string, contextName: string): ZoneProxySettings {
  const listener = (port: number): ZoneProxySettings['users'] => ({
    address: `${address}:${port}`,
    listen: `0.0.0.0:${port}`,
  });
  return {
    ...listener(CONTROL_PLANE_PORTS.zones),
    users: listener(CONTROL_PLANE_PORTS.users),
    ...ownCaFiles(contextName),
  };
}
