import type { ZoneState } from './zone-state.ts';
import type { ServiceDefinition } from '../kubernetes/shape.ts';

/** The URLs of a service from outside its zone. The first one needs no additional DNS record. */
export function serviceUrls(
  service: string,
  { scheme, hostPort, publicNames, signIn, proxy }: ServiceDefinition,
  { domain, publicDomain, borderAddress }: Pick<ZoneState, 'borderAddress' | 'domain' | 'publicDomain'>,
): string[] {
  const border = borderAddress ?? `border.${domain}`;
  if (scheme !== 'tcp') {
    const by = publicDomain === undefined ? 'http' : 'https';
    // Without HTTPS, the user must point the public names at the borders.
    const names = [...(publicDomain === undefined ? [] : [`${service}.${publicDomain}`]), ...publicNames];
    const all = borderAddress !== undefined ? [] : names.map((name) => `${by}://${name}/`);
    return signIn ? all : [`${by}://${border}/${proxy?.isDefault ? '' : `${service}/`}`, ...all];
  }
  return hostPort === undefined ? [] : [`tcp://${border}:${hostPort}`];
}
