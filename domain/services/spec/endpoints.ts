import { InvalidInput } from '../../errors.ts';
import { parse } from '../../input/parse.ts';
import type { ZoneState } from '../state/zone-state.ts';
import type { ServiceSpec } from './service.ts';
import { servicesSchema, type ServicesSpec } from './spec.ts';

type Endpoint = ServiceSpec['public_endpoints'][number];

/**
 * Resolves endpoint schemes for a zone. The default scheme is https. In a zone without HTTPS such an endpoint is left
 * without a scheme, which means that it is not published.
 *
 * @throws {InvalidInput} if an https endpoint is invalid, for example without a server certificate, or if a service
 *   needs an OpenID provider and the zone has none
 */
export function resolveEndpoints(
  { zone, publicDomain, hasSignIn = false }: Pick<ZoneState, 'zone' | 'publicDomain' | 'hasSignIn'>,
  services: ServicesSpec,
): ServicesSpec {
  if (!hasSignIn) assertNoProviderNeeded(zone, services);
  const withEndpoints = (change: (one: Endpoint) => Endpoint) =>
    Object.fromEntries(
      Object.entries(services).map(([name, spec]) => [
        name,
        { ...spec, public_endpoints: spec.public_endpoints.map(change) },
      ]),
    );
  if (publicDomain === undefined)
    return withEndpoints(({ scheme, ...rest }) =>
      scheme === undefined || scheme === 'https' ? rest : { ...rest, scheme },
    );
  const all = withEndpoints((one) => ({ ...one, scheme: one.scheme ?? 'https' }));
  return parse(servicesSchema, all, `services of ${zone}`);
}

/** Refuses sign-in and OAuth 2.0 clients, for a zone without an OpenID provider. */
function assertNoProviderNeeded(zone: string, services: ServicesSpec): void {
  const expected = 'no value: this needs an OpenID provider, and the zone file has no "signIn"';
  const issues = Object.entries(services).flatMap(([service, spec]) => [
    ...spec.public_endpoints.flatMap(({ enable_sso_proxy: value }, at) =>
      value ? [{ path: `${service}.public_endpoints[${at}].enable_sso_proxy`, value, expected }] : [],
    ),
    ...(spec.oauth2_clients?.length
      ? [{ path: `${service}.oauth2_clients`, value: spec.oauth2_clients.map(({ name }) => name), expected }]
      : []),
  ]);
  if (issues.length > 0) throw new InvalidInput(`services of ${zone}`, issues);
}
