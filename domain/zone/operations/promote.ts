import { plainName } from '../../network/dns.ts';
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { PlannedStep } from '../../plan.ts';
import { mustBeActive, type ZoneManifest } from '../state/manifest.ts';
import { reachOf } from '../layout/endpoints.ts';
import {
  leadingRecord,
  ledTo,
  zoneOf,
  type LeadingRecord,
  type RecordSetSeen,
} from '../dns/environment-records.ts';
import { checksFor, sharedRecords, withChecks, type ZoneCheck } from '../dns/weights.ts';

export interface PromoteRequest {
  /** Names to point at the zone in addition to the wildcard: the environment's domain or its subdomains. */
  readonly names: readonly string[];
  /** Deletes the records instead. */
  readonly withdraw: boolean;
  /** Percentage of DNS traffic to send to this zone. The rest stays with the current zone. */
  readonly share?: number | undefined;
  /** If set, the promotion is refused unless the records point at this zone or already at the target. */
  readonly onlyFrom?: string | undefined;
}

/** The current and the planned DNS records of an environment. Plain JSON. */
export interface PromotePlan {
  readonly zone: string;
  readonly environment: string;
  /** The zone that the wildcard points at now. Absent if it points at no zone. */
  readonly from?: string;
  readonly to?: string;
  /** Percentage of DNS traffic to send to `to`. Default: 100. */
  readonly share?: number;
  /** Route 53 health checks to create. */
  readonly checks?: readonly ZoneCheck[];
  readonly hostedZoneId: string;
  readonly records: readonly LeadingRecord[];
  readonly before: readonly LeadingRecord[];
  /** Identifies the plan for approval. */
  readonly hash: string;
}

/** @throws {ZonewrightError} `Conflict` if the environment's hosted zone is not in the zone's account */
export function hostedZoneOf({ zone, environment, facts }: ZoneManifest): string {
  if (facts?.environmentHostedZoneId !== undefined) return facts.environmentHostedZoneId;
  throw cannot(zone, `the hosted zone of "${environment}" was not in its account when it was created`);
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
  sets: readonly RecordSetSeen[],
): PromotePlan {
  mustBeActive(manifest);
  const { zone, environment } = manifest;
  const moving = [...new Set([`*.${environment}`, ...mustBeInDomain(environment, names.map(plainName))])];
  const before = sets
    .filter(({ Name }) => moving.includes(plainName(Name)))
    .flatMap((set) => leadingRecord(set, environment, zone) ?? []);
  const wildcard = before.filter(({ name }) => name === moving[0]);
  const isOther = (record: LeadingRecord) => zoneOf(environment, record) !== zone;
  const { promoted: from } = ledTo(environment, wildcard.some(isOther) ? wildcard.filter(isOther) : wildcard);
  if (onlyFrom !== undefined && from !== onlyFrom && from !== zone)
    throw cannot(
      zone,
      `the DNS records of "${environment}" now point at ${from ?? 'no zone'}, not at ${onlyFrom}`,
    );
  if (withdraw && before.length > 0 && from !== zone)
    throw cannot(
      zone,
      `the DNS records of "${environment}" point at ${from ?? 'no zone'}, not at this one`,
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
    share === undefined ? alone : sharedRecords(manifest, { share, other: from ?? '' }, alone, before);
  const checks = checksFor(manifest, records);
  const plan = {
    zone,
    environment,
    ...(from === undefined ? {} : { from }),
    ...(withdraw ? {} : { to: zone }),
    ...(share === undefined ? {} : { share }),
    ...(checks.length === 0 ? {} : { checks }),
    hostedZoneId: hostedZoneOf(manifest),
    records,
    before,
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ promote: plan })) };
}

/** The apex gets A records, because a CNAME cannot coexist with its other records. */
function recordTo(manifest: ZoneManifest, name: string): LeadingRecord {
  const { ttlSeconds } = manifest.spec.dns;
  const { name: border, publicIps } = reachOf(manifest);
  return name === manifest.environment
    ? { name, type: 'A', ttlSeconds, values: [...publicIps] }
    : { name, type: 'CNAME', ttlSeconds, values: [border] };
}

function mustBeInDomain(environment: string, names: readonly string[]): readonly string[] {
  const wrong = names.filter((name) => name !== environment && !name.endsWith(`.${environment}`));
  if (wrong.length === 0) return names;
  const expected = `"${environment}" or one of its subdomains`;
  throw new InvalidInput(
    'the names of the environment',
    wrong.map((value) => ({ path: 'environment.names', value, expected })),
  );
}

/** The names whose records point at a zone, by its border name or by its Elastic IPs, which AWS can reassign later. */
export function namesTo(manifest: ZoneManifest, sets: readonly RecordSetSeen[]): string[] {
  const { name, publicIps } = reachOf(manifest);
  const own = [name, ...publicIps];
  return sets.flatMap(({ Name, ResourceRecords = [] }) =>
    ResourceRecords.some(({ Value }) => own.includes(plainName(Value))) ? [plainName(Name)] : [],
  );
}

/** The step that changes all records in one batch. */
export const namesStep = (plan: PromotePlan): PlannedStep => ({
  step: 'environment/names',
  kind: 'environment-names',
  name: plan.environment,
  summary: leadingText(plan),
  plan: { hostedZoneId: plan.hostedZoneId, records: withChecks(plan.records), before: [...plan.before] },
});

/** For example `routing *.prod.example.com from zone02 to zone03` */
export const leadingText = ({ environment, from, to = 'nowhere', share }: PromotePlan): string =>
  share === undefined
    ? `routing *.${environment}${from === undefined ? '' : ` from ${from}`} to ${to}`
    : `routing ${share} % of the traffic for *.${environment} to ${to}, and the rest to ${from}`;

/** How long resolvers may still cache the old records. */
export const forgottenAfterSeconds = ({ before }: PromotePlan): number =>
  Math.max(0, ...before.map(({ ttlSeconds }) => ttlSeconds));
