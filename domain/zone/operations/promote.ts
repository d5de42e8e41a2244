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
  /** Names that follow the promoted zone beside the wildcard: the domain of the environment itself, or below it. */
  readonly names: readonly string[];
  /** Leads the names nowhere instead. */
  readonly withdraw: boolean;
  /** Percent of those who come; the others go where the names lead now. */
  readonly share?: number | undefined;
  /** The only other zone that they may be taken from. */
  readonly onlyFrom?: string | undefined;
}

/** Where the names of an environment shall lead, and where they lead now. Plain JSON. */
export interface PromotePlan {
  readonly zone: string;
  readonly environment: string;
  /** Zones that the wildcard leads to; absent where that is none of ours. */
  readonly from?: string;
  readonly to?: string;
  /** Percent of those who come that are led there; all without it. */
  readonly share?: number;
  /** What has to be looked after from now on. */
  readonly checks?: readonly ZoneCheck[];
  readonly hostedZoneId: string;
  readonly records: readonly LeadingRecord[];
  readonly before: readonly LeadingRecord[];
  /** What an approval is given for. */
  readonly hash: string;
}

/** @throws {ZonewrightError} `Conflict` where the names of the environment are not kept in the zone's account */
export function hostedZoneOf({ zone, environment, facts }: ZoneManifest): string {
  if (facts?.environmentHostedZoneId !== undefined) return facts.environmentHostedZoneId;
  throw cannot(zone, `the hosted zone of "${environment}" was not in its account when it was created`);
}

const cannot = (zone: string, why: string, what = 'promote'): ZonewrightError =>
  new ZonewrightError('Conflict', `Cannot ${what} zone "${zone}": ${why}`);

/**
 * Plans where the names of an environment lead. Pure: whoever shows the plan and whoever carries it out come to the same.
 *
 * @param sets record sets of the environment's hosted zone
 * @throws {ZonewrightError} `Conflict` where something stands there that cannot be moved; `InvalidInput` for a wrong name
 */
export function planPromotion(
  manifest: ZoneManifest,
  { names, withdraw, share, onlyFrom }: PromoteRequest,
  sets: readonly RecordSetSeen[],
): PromotePlan {
  mustBeActive(manifest);
  const { zone, environment } = manifest;
  const moving = [...new Set([`*.${environment}`, ...mustBeBelow(environment, names.map(plainName))])];
  const before = sets
    .filter(({ Name }) => moving.includes(plainName(Name)))
    .flatMap((set) => leadingRecord(set, environment, zone) ?? []);
  const wildcard = before.filter(({ name }) => name === moving[0]);
  const isOther = (record: LeadingRecord) => zoneOf(environment, record) !== zone;
  const { promoted: from } = ledTo(environment, wildcard.some(isOther) ? wildcard.filter(isOther) : wildcard);
  if (onlyFrom !== undefined && from !== onlyFrom && from !== zone)
    throw cannot(zone, `names of "${environment}" lead to ${from ?? 'no zone'} by now, not to ${onlyFrom}`);
  if (withdraw && before.length > 0 && from !== zone)
    throw cannot(
      zone,
      `names of "${environment}" lead to ${from ?? 'no zone'}, which keeps them`,
      'withdraw',
    );
  if (share !== undefined && (withdraw || from === undefined || from === zone))
    throw cannot(zone, `names of "${environment}" lead to no other zone that could have the rest`, 'share');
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

/** The domain itself can have no CNAME, since it has other records. */
function recordTo(manifest: ZoneManifest, name: string): LeadingRecord {
  const { ttlSeconds } = manifest.spec.dns;
  const { name: border, publicIps } = reachOf(manifest);
  return name === manifest.environment
    ? { name, type: 'A', ttlSeconds, values: [...publicIps] }
    : { name, type: 'CNAME', ttlSeconds, values: [border] };
}

function mustBeBelow(environment: string, names: readonly string[]): readonly string[] {
  const wrong = names.filter((name) => name !== environment && !name.endsWith(`.${environment}`));
  if (wrong.length === 0) return names;
  const expected = `"${environment}", or a name below it`;
  throw new InvalidInput(
    'the names of the environment',
    wrong.map((value) => ({ path: 'environment.names', value, expected })),
  );
}

/** Names of the environment that lead to a zone, by its borders' name or by addresses that others may have after it. */
export function namesTo(manifest: ZoneManifest, sets: readonly RecordSetSeen[]): string[] {
  const { name, publicIps } = reachOf(manifest);
  const own = [name, ...publicIps];
  return sets.flatMap(({ Name, ResourceRecords = [] }) =>
    ResourceRecords.some(({ Value }) => own.includes(plainName(Value))) ? [plainName(Name)] : [],
  );
}

/** The one change of a promotion. */
export const namesStep = (plan: PromotePlan): PlannedStep => ({
  step: 'environment/names',
  kind: 'environment-names',
  name: plan.environment,
  summary: leadingText(plan),
  plan: { hostedZoneId: plan.hostedZoneId, records: withChecks(plan.records), before: [...plan.before] },
});

/** `leading *.prod.example.com from zone02 to zone03` */
export const leadingText = ({ environment, from, to = 'nowhere', share }: PromotePlan): string =>
  share === undefined
    ? `leading *.${environment}${from === undefined ? '' : ` from ${from}`} to ${to}`
    : `leading *.${environment} to ${to} for ${share} % of those who come, to ${from} for the others`;

/** How long resolvers may still know where the names led before. */
export const forgottenAfterSeconds = ({ before }: PromotePlan): number =>
  Math.max(0, ...before.map(({ ttlSeconds }) => ttlSeconds));
