/** A zone with `dns.public: false` has no public hosted zone. Its domain only names it, and clients use its addresses. */

export interface PublicDomainFields {
  readonly dns: { readonly public?: boolean | undefined };
  readonly https?: object | undefined;
  readonly api?: { readonly by: string } | undefined;
}

export const hasPublicDomain = ({ dns }: Pick<PublicDomainFields, 'dns'>): boolean => dns.public !== false;

export const NO_PUBLIC_DOMAIN = 'no public domain ("dns.public: false")';

/** Refuses the settings that need public DNS records. */
export function publicDomainProblems(spec: PublicDomainFields): { path: string[]; message: string }[] {
  if (hasPublicDomain(spec)) return [];
  const https = `no value: a public certificate needs a public name, and the zone has ${NO_PUBLIC_DOMAIN}`;
  const api = `"load-balancer": "dns" publishes a name, and the zone has ${NO_PUBLIC_DOMAIN}`;
  return [
    ...(spec.https === undefined ? [] : [{ path: ['https'], message: https }]),
    ...(spec.api?.by === 'dns' ? [{ path: ['api', 'by'], message: api }] : []),
  ];
}
