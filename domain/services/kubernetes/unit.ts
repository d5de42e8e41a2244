/**
 * A service without containers runs as a systemd unit. Each instance has a placeholder pod, which gives it a node, an
 * address and a number, so it is started, routed, rolled and evicted like any other. The unit runs in that pod's
 * network.
 */
import type { Container, HealthCheckSpec, PublicEndpoint } from '../spec/attributes.ts';

/** A placeholder uid for a systemd unit's user, whose real uid only the node knows. No container can run as uid 0. */
export const SYSTEMD_UNIT_UID = 0;

/** The label of a placeholder pod. It tells the node's agent to start the service's systemd unit for that pod. */
export const UNIT_LABEL = 'zonewright.dev/unit';

/** Returns the path of a service's systemd unit file. It must be a template, so a service cannot name a system unit. */
export const unitTemplatePath = (service: string): string => `/etc/systemd/system/${service}@.service`;
export const unitName = (service: string, number: number): string => `${service}@${number}.service`;

interface PortSources {
  readonly public_endpoints: readonly PublicEndpoint[];
  readonly monitoring_endpoints: readonly { readonly port: number }[];
  readonly health?: HealthCheckSpec | undefined;
}

/** The port of a service without containers; `undefined` if no endpoint or health check names one. */
export const unitPort = ({
  public_endpoints: all,
  monitoring_endpoints: monitored,
  health,
}: PortSources): number | undefined =>
  (all.find(({ scheme }) => scheme !== undefined) ?? all[0])?.port ?? health?.port ?? monitored[0]?.port;

/** Returns the placeholder container of a systemd service. After SIGTERM it runs until the service's port is closed. */
export function systemdServicePauseContainer(port: number): Container {
  const listens = `:${port.toString(16).toUpperCase().padStart(4, '0')} 0*:0000 0A`;
  const last = `while grep -qs '${listens}' /proc/net/tcp /proc/net/tcp6; do sleep 0.2; done; exit 0`;
  return {
    name: 'unit',
    image: 'zonewright.dev/pause:1',
    port,
    user: SYSTEMD_UNIT_UID,
    volumes: {},
    args: ['/bin/sh', '-c', `trap "${last}" TERM; sleep infinity & wait`],
  };
}
