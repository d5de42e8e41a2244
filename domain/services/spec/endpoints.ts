import { InvalidInput } from '../../errors.ts';
import { parse } from '../../input/parse.ts';
import type { ZoneState } from '../plan/zone-state.ts';
import type { ServiceSpec } from './service.ts';
import { servicesSchema, type ServicesSpec } from './spec.ts';

type Endpoint = ServiceSpec['public_endpoints'][number];

/**
 * What a zone makes of endpoints: one that says no scheme is https, and where public names have no certificates that is
 * published to nobody.
 *
 * @throws {InvalidInput} where something is not right by HTTPS, as a service that routers could not know, or needs an OpenID
 *   provider that the zone does not have
 */
export function endpointsIn(
  { zone, publicDomain, hasSignIn = false }: Pick<ZoneState, 'zone' | 'publicDomain' | 'hasSignIn'>,
  services: ServicesSpec,
): ServicesSpec {
  if (!hasSignIn) mustNeedNoProvider(zone, services);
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

/** What nobody could use without a provider. */
function mustNeedNoProvider(zone: string, services: ServicesSpec): void {
  const expected = 'nothing: the zone’s file has no "signIn", which says who knows people and clients';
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
