/**
 * Services without containers are units of their machines. A pod has the place, the address and the number of each, so
 * that it is started, routed, rolled and evicted as all instances are; the unit serves in the network of that pod.
 */
import type { Container, Health, PublicEndpoint } from '../spec/attributes.ts';

/** Stands for the user that a unit runs as, whom only its machine knows: no container is root's. */
export const UNIT_USER = 0;

/** Label of pods that only keep the place of a unit, which the agent of their node starts. */
export const UNIT_LABEL = 'zonewright.dev/unit';

/** What the image brings: a template, and so nothing that its machines run for themselves. */
export const templatePath = (service: string): string => `/etc/systemd/system/${service}@.service`;
export const unitName = (service: string, number: number): string => `${service}@${number}.service`;

interface Listening {
  readonly public_endpoints: readonly PublicEndpoint[];
  readonly monitoring_endpoints: readonly { readonly port: number }[];
  readonly health?: Health | undefined;
}

/** Port that a service without containers listens on; `undefined` where nothing says it. */
export const unitPort = ({
  public_endpoints: all,
  monitoring_endpoints: monitored,
  health,
}: Listening): number | undefined =>
  (all.find(({ scheme }) => scheme !== undefined) ?? all[0])?.port ?? health?.port ?? monitored[0]?.port;

/** The container of such a pod: in every image of a zone, and running until nobody listens at the port any more. */
export function placeOf(port: number): Container {
  const listens = `:${port.toString(16).toUpperCase().padStart(4, '0')} 0*:0000 0A`;
  const last = `while grep -qs '${listens}' /proc/net/tcp /proc/net/tcp6; do sleep 0.2; done; exit 0`;
  return {
    name: 'unit',
    image: 'zonewright.dev/pause:1',
    port,
    user: UNIT_USER,
    volumes: {},
    args: ['/bin/sh', '-c', `trap "${last}" TERM; sleep infinity & wait`],
  };
}
