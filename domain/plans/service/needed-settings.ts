/** Refuses an update of a zone that takes away a setting which its services need. */
import { InvalidInput, type InputIssue } from '../../errors.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { ServiceSpec } from '../../services/spec/service.ts';
import { committedVersionOf } from '../../services/state/committed.ts';
import type { ZoneState } from '../../services/state/zone-state.ts';

/** A setting of the zone that a service can depend on. */
interface ServiceNeed {
  readonly path: string;
  /** Whether the change takes it away. */
  readonly isLost: (before: ZoneSpec, after: ZoneSpec) => boolean;
  readonly valueOf: (spec: ZoneSpec) => unknown;
  readonly isNeededBy: (service: ServiceSpec) => boolean;
  readonly attribute: string;
}

const turnedOff = (
  key: 'https' | 'signIn' | 'monitoring',
): Omit<ServiceNeed, 'isNeededBy' | 'attribute'> => ({
  path: key,
  isLost: (before, after) => Boolean(before[key]) && !after[key],
  valueOf: (spec) => spec[key],
});

const SERVICE_NEEDS: readonly ServiceNeed[] = [
  {
    ...turnedOff('https'),
    isNeededBy: ({ public_endpoints: all }) => all.some(({ scheme }) => scheme === 'https'),
    attribute: 'a public endpoint with "scheme: https"',
  },
  {
    ...turnedOff('signIn'),
    isNeededBy: ({ public_endpoints: all }) => all.some((one) => one.enable_sso_proxy),
    attribute: '"enable_sso_proxy"',
  },
  {
    // A client is registered once, with the provider of that time.
    path: 'signIn.issuer',
    isLost: (before, after) => before.signIn !== undefined && before.signIn.issuer !== after.signIn?.issuer,
    valueOf: ({ signIn }) => signIn?.issuer,
    isNeededBy: ({ oauth2_clients: clients = [] }) => clients.length > 0,
    attribute: '"oauth2_clients"',
  },
  {
    ...turnedOff('monitoring'),
    isNeededBy: ({ strategy }) => strategy?.gate !== undefined && strategy.gate.prometheus === undefined,
    attribute: 'a metric gate without its own "prometheus"',
  },
];

/**
 * @param readZoneState called only if the change takes away something that a service could need
 * @throws {InvalidInput} naming the services that the change would break
 */
export async function assertServicesAllowSettings(
  { zone, spec: before }: ZoneManifest,
  after: ZoneSpec,
  readZoneState: () => Promise<Pick<ZoneState, 'recorded'>>,
): Promise<void> {
  const lost = SERVICE_NEEDS.filter(({ isLost }) => isLost(before, after));
  if (lost.length === 0) return;
  const services = Object.entries((await readZoneState()).recorded);
  const issues = lost.flatMap(({ path, valueOf, isNeededBy, attribute }): InputIssue[] => {
    const names = services.flatMap(([name, one]) =>
      [one, committedVersionOf(one)].some(({ spec }) => isNeededBy(spec)) ? [name] : [],
    );
    const expected = `no change while these services have ${attribute}: ${names.join(', ')}; change or remove them first with "zonewright service apply"`;
    return names.length === 0 ? [] : [{ path, value: valueOf(after), expected }];
  });
  if (issues.length > 0) throw new InvalidInput(`the zone file of zone "${zone}"`, issues);
}
