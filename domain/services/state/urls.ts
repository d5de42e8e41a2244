import type { ZoneState } from './zone-state.ts';
import type { ServiceDefinition } from '../kubernetes/shape.ts';

/** The URLs of a service from outside its zone. The first one needs no additional DNS record. */
export function serviceUrls(
  service: string,
  { scheme, hostPort, publicNames, signIn }: ServiceDefinition,
  { domain, publicDomain }: Pick<ZoneState, 'domain' | 'publicDomain'>,
): string[] {
  const border = `border.${domain}`;
  if (scheme !== 'tcp') {
    const by = publicDomain === undefined ? 'http' : 'https';
    // Without HTTPS, the user must point the public names at the borders.
    const names = [...(publicDomain === undefined ? [] : [`${service}.${publicDomain}`]), ...publicNames];
    const all = names.map((name) => `${by}://${name}/`);
    return signIn ? all : [`${by}://${border}/${service}/`, ...all];
  }
  return hostPort === undefined ? [] : [`tcp://${border}:${hostPort}`];
}
