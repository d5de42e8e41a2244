import { normalizeDnsName } from '../../network/dns.ts';
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { PlannedStep } from '../../plan.ts';
import { assertZoneActive, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { zoneEndpoints } from '../../zone/layout/endpoints.ts';
import {
  toTrafficRecord,
  zonesBehindWildcardRecord,
  zoneTargetedByDnsRecord,
  type TrafficRecord,
  type Route53RecordSet,
} from '../../zone/dns/environment-records.ts';
import {
  missingHealthChecks,
  weightedRecords,
  withHealthChecks,
  type Route53HealthCheck,
} from '../../zone/dns/weights.ts';
import { hasPublicDomain, NO_PUBLIC_DOMAIN } from '../../zone/dns/public-domain.ts';

export interface PromoteRequest {
  /** Names to point at the zone in addition to the wildcard: the environment's domain or its subdomains. */
  readonly names: readonly string[];
  /** If true, deletes the environment's DNS records instead of pointing them at the zone. */
  readonly withdraw: boolean;
  /** Percentage of DNS traffic to send to this zone. The rest stays with the current zone. */
  readonly share?: number | undefined;
  /** If set, the promotion is refused unless the DNS records point at the zone named here or at the promoted zone. */
  readonly onlyFrom?: string | undefined;
}

/** The current and the planned DNS records of an environment. Plain JSON. */
export interface PromotePlan {
  readonly zone: string;
  readonly environment: string;
  /** The zone that the environment's wildcard DNS record currently points at. Absent if it points at no zone. */
  readonly from?: string;
  readonly to?: string;
  /** Percentage of DNS traffic to send to the promoted zone. Default: 100. */
  readonly share?: number;
  /** Route 53 health checks to create. */
  readonly checks?: readonly Route53HealthCheck[];
  readonly hostedZoneId: string;
  readonly records: readonly TrafficRecord[];
  readonly before: readonly TrafficRecord[];
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/**
 * Returns the id of the environment's Route 53 hosted zone.
 *
 * @throws {ZonewrightError} `Conflict` if the zone has no public domain, or the hosted zone is not in the zone's account
 */
export function requireEnvironmentHostedZoneId({ zone, environment, facts, spec }: ZoneManifest): string {
  if (!hasPublicDomain(spec))
    throw cannot(
      zone,
      `it has ${NO_PUBLIC_DOMAIN}; point your clients at the address that "zonewright zone show ${zone}" prints`,
    );
  if (facts?.environmentHostedZoneId !== undefined) return facts.environmentHostedZoneId;
  throw cannot(
    zone,
    `the hosted zone of "${environment}" was not in the zone's AWS account when the zone was created`,
  );
}

const cannot = (zone: string, why: string, what = 'promote'): ZonewrightError =>
  new ZonewrightError('Conflict', `Cannot ${what} zone "${zone}": ${why}`);

/**
 * Plans the change of an environment's DNS records. Pure, so the CLI and the workflow compute the same plan.
 *
 * @param sets record sets of the environment's hosted zone
 * @throws {ZonewrightError} `Conflict` if an existing record cannot be replaced; `InvalidInput` for a bad name
 */
export function planPromotion(
  manifest: ZoneManifest,
  { names, withdraw, share, onlyFrom }: PromoteRequest,
  sets: readonly Route53RecordSet[],
): PromotePlan {
  assertZoneActive(manifest);
  const { zone, environment, facts } = manifest;
  if (facts?.expiresAt && !withdraw) throw cannot(zone, 'it is the temporary zone of a self-test');
  if (facts?.drill && !withdraw)
    throw cannot(zone, `it is the temporary zone of a recovery drill of ${facts.drill.of}`);
  const moving = [
    ...new Set([`*.${environment}`, ...mustBeInDomain(environment, names.map(normalizeDnsName))]),
  ];
  const before = sets
    .filter(({ Name }) => moving.includes(normalizeDnsName(Name)))
    .flatMap((set) => toTrafficRecord(set, environment, zone) ?? []);
  const wildcard = before.filter(({ name }) => name === moving[0]);
  const isOther = (record: TrafficRecord) => zoneTargetedByDnsRecord(environment, record) !== zone;
  const { promoted: from } = zonesBehindWildcardRecord(
    environment,
    wildcard.some(isOther) ? wildcard.filter(isOther) : wildcard,
  );
  if (onlyFrom !== undefined && from !== onlyFrom && from !== zone)
    throw cannot(
      zone,
      `the DNS records of "${environment}" now point at ${from ?? 'no zone'}, not at ${onlyFrom}`,
    );
  if (withdraw && before.length > 0 && from !== zone)
    throw cannot(
      zone,
      `the DNS records of "${environment}" point at ${from ?? 'no zone'}, not at ${zone}`,
      'withdraw',
    );
  if (share !== undefined && (withdraw || from === undefined || from === zone))
    throw cannot(
      zone,
      `the DNS records of "${environment}" point at no other zone that could take the remaining traffic`,
      'share',
    );
  const alone = withdraw ? [] : moving.map((name) => recordTo(manifest, name));
  const records =
    share === undefined ? alone : weightedRecords(manifest, { share, other: from ?? '' }, alone, before);
  const checks = missingHealthChecks(manifest, records);
  const plan = {
    zone,
    environment,
    ...(from === undefined ? {} : { from }),
    ...(withdraw ? {} : { to: zone }),
    ...(share === undefined ? {} : { share }),
    ...(checks.length === 0 ? {} : { checks }),
    hostedZoneId: requireEnvironmentHostedZoneId(manifest),
    records,
    before,
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ promote: plan })) };
}

/**
 * Builds the record that points a DNS name at the zone: a CNAME, or an A record at the apex, where CNAME is not
 * allowed.
 */
function recordTo(manifest: ZoneManifest, name: string): TrafficRecord {
  const { ttlSeconds } = manifest.spec.dns;
  const { name: border, publicIps } = zoneEndpoints(manifest);
  return name === manifest.environment
    ? { name, type: 'A', ttlSeconds, values: [...publicIps] }
    : { name, type: 'CNAME', ttlSeconds, values: [border] };
}

function mustBeInDomain(environment: string, names: readonly string[]): readonly string[] {
  const wrong = names.filter((name) => name !== environment && !name.endsWith(`.${environment}`));
  if (wrong.length === 0) return names;
  const expected = `"${environment}" or one of its subdomains`;
  throw new InvalidInput(
    'the DNS names of the environment',
    wrong.map((value) => ({ path: 'environment.names', value, expected })),
  );
}

/** Returns the DNS names whose records point at a zone's border host name or at one of its Elastic IPs. */
export function dnsNamesPointingAtZone(manifest: ZoneManifest, sets: readonly Route53RecordSet[]): string[] {
  const { name, publicIps } = zoneEndpoints(manifest);
  const own = [name, ...publicIps];
  return sets.flatMap(({ Name, ResourceRecords = [] }) =>
    ResourceRecords.some(({ Value }) => own.includes(normalizeDnsName(Value)))
      ? [normalizeDnsName(Name)]
      : [],
  );
}

/** Builds the step that changes all of the environment's DNS records in one Route 53 batch. */
export const promotionStep = (plan: PromotePlan): PlannedStep => ({
  step: 'environment/names',
  kind: 'environment-names',
  name: plan.environment,
  summary: promotionText(plan),
  plan: {
    hostedZoneId: plan.hostedZoneId,
    records: withHealthChecks(plan.records),
    before: [...plan.before],
  },
});

/** Describes a promotion in one line, e.g. `routing *.prod.example.com from zone02 to zone03`. */
export const promotionText = ({ environment, from, to = 'nowhere', share }: PromotePlan): string =>
  share === undefined
    ? `routing *.${environment}${from === undefined ? '' : ` from ${from}`} to ${to}`
    : `routing ${share} % of the traffic for *.${environment} to ${to}, and the rest to ${from}`;

/** Returns how long resolvers might still cache the old DNS records, in seconds. */
export const oldRecordsTtlSeconds = ({ before }: PromotePlan): number =>
  Math.max(0, ...before.map(({ ttlSeconds }) => ttlSeconds));
