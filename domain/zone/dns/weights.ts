/** Names of an environment that lead to two zones, each for a part of those who come, as long as it is healthy. */
import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { ZonewrightError } from '../../errors.ts';
import type { LeadingRecord } from './environment-records.ts';
import { refsOf, type ZoneManifest } from '../state/manifest.ts';
import { reachOf } from '../layout/endpoints.ts';

/** Whether a zone takes connections at its borders, as the world sees it. */
export interface ZoneCheck {
  readonly zone: string;
  readonly domain: string;
  readonly port: number;
}

const checkStep = (zone: string): StepName<'health-check'> => `environment/health-of-${zone}`;

/**
 * Of each name the record of one zone with its share, beside that of the other with the rest.
 *
 * @param alone records that would lead all to the zone
 * @param before what stands there
 */
export function sharedRecords(
  manifest: ZoneManifest,
  { share, other }: { readonly share: number; readonly other: string },
  alone: readonly LeadingRecord[],
  before: readonly LeadingRecord[],
): LeadingRecord[] {
  const known = knownChecks(manifest);
  const others = before.filter(({ weighted }) => weighted === undefined || weighted.identifier === other);
  const weighted = (identifier: string, weight: number) => ({ identifier, weight, ...known(identifier) });
  return alone.flatMap((record) => {
    const old = others.find(({ name }) => name === record.name);
    if (old === undefined) return [record];
    if (old.type !== record.type)
      throw new ZonewrightError(
        'Conflict',
        `Cannot share the names of "${manifest.environment}": "${record.name}" leads to ${other} by ${old.type}, to ${manifest.zone} by ${record.type}`,
      );
    return [
      { ...record, weighted: weighted(manifest.zone, share) },
      { ...old, ttlSeconds: record.ttlSeconds, weighted: weighted(other, 100 - share) },
    ];
  });
}

/** Checks that an earlier promotion of this zone has made: those of another zone go with that one. */
function knownChecks({ made }: ZoneManifest) {
  const refs = refsOf(made);
  return (zone: string): { healthCheckId?: string } => {
    const healthCheckId = refs.get(checkStep(zone))?.id;
    return healthCheckId === undefined ? {} : { healthCheckId };
  };
}

/** What has to be made before the records that need it. @throws {ZonewrightError} `Conflict` for a zone without public ports */
export function checksFor(manifest: ZoneManifest, records: readonly LeadingRecord[]): ZoneCheck[] {
  const lacking = records.flatMap(({ weighted }) =>
    weighted !== undefined && weighted.healthCheckId === undefined ? [weighted.identifier] : [],
  );
  const [port] = reachOf(manifest).publicPorts;
  if (lacking.length > 0 && port === undefined)
    throw new ZonewrightError(
      'Conflict',
      `Cannot look after zone "${manifest.zone}": its borders have no public port`,
    );
  return [...new Set(lacking)].map((zone) => ({
    zone,
    domain: `border.${zone}.${manifest.environment}`,
    port: port ?? 0,
  }));
}

export const checkSteps = (checks: readonly ZoneCheck[]): PlannedStep[] =>
  checks.map(({ zone, domain, port }) => ({
    step: checkStep(zone),
    kind: 'health-check',
    name: domain,
    summary: `having Route 53 look after ${domain}`,
    plan: { domain, port },
  }));

/** The same records with the checks that are made for them. */
export const withChecks = (records: readonly LeadingRecord[]) =>
  records.map(({ weighted, ...record }) =>
    weighted === undefined
      ? record
      : {
          ...record,
          weighted: {
            ...weighted,
            healthCheckId: weighted.healthCheckId ?? output(checkStep(weighted.identifier)),
          },
        },
  );
