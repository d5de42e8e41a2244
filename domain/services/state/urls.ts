import type { ZoneState } from '../plan/zone-state.ts';
import type { ServiceDefinition } from '../kubernetes/shape.ts';

/** Where a service answers from outside its zone, the address that works everywhere first. */
export function urlsOf(
  service: string,
  { scheme, hostPort, publicNames, signIn }: ServiceDefinition,
  { domain, publicDomain }: Pick<ZoneState, 'domain' | 'publicDomain'>,
): string[] {
  const border = `border.${domain}`;
  if (scheme !== 'tcp') {
    const by = publicDomain === undefined ? 'http' : 'https';
    // Without HTTPS names are for whoever has them lead to the borders.
    const names = [...(publicDomain === undefined ? [] : [`${service}.${publicDomain}`]), ...publicNames];
    const all = names.map((name) => `${by}://${name}/`);
    return signIn ? all : [`${by}://${border}/${service}/`, ...all];
  }
  return hostPort === undefined ? [] : [`tcp://${border}:${hostPort}`];
}
