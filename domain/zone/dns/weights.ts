/** Weighted DNS records that split an environment's traffic between two zones, with a health check for each. */
import { output, type PlannedStep, type StepName } from '../../plan.ts';
import { ZonewrightError } from '../../errors.ts';
import type { TrafficRecord } from './environment-records.ts';
import { resourceRefsByStep, type ZoneManifest } from '../state/zone-manifest.ts';
import { zoneEndpoints } from '../layout/endpoints.ts';

/** A Route 53 health check that connects to a zone's borders. */
export interface Route53HealthCheck {
  readonly zone: string;
  readonly domain: string;
  readonly port: number;
}

const checkStep = (zone: string): StepName<'health-check'> => `environment/health-of-${zone}`;

/**
 * Builds two weighted records per DNS name: `share` percent of traffic goes to this zone, the rest to the other zone.
 *
 * @param alone the records that would send all traffic to the zone
 * @param before the current records
 */
export function weightedRecords(
  manifest: ZoneManifest,
  { share, other }: { readonly share: number; readonly other: string },
  alone: readonly TrafficRecord[],
  before: readonly TrafficRecord[],
): TrafficRecord[] {
  const known = knownChecks(manifest);
  const others = before.filter(({ weighted }) => weighted === undefined || weighted.identifier === other);
  const weighted = (identifier: string, weight: number) => ({ identifier, weight, ...known(identifier) });
  return alone.flatMap((record) => {
    const old = others.find(({ name }) => name === record.name);
    if (old === undefined) return [record];
    if (old.type !== record.type)
      throw new ZonewrightError(
        'Conflict',
        `Cannot split the traffic of "${manifest.environment}": "${record.name}" points at ${other} with record type ${old.type}, but at ${manifest.zone} with ${record.type}`,
      );
    return [
      { ...record, weighted: weighted(manifest.zone, share) },
      { ...old, ttlSeconds: record.ttlSeconds, weighted: weighted(other, 100 - share) },
    ];
  });
}

/**
 * Returns a lookup of the Route 53 health checks that an earlier promotion of this zone created. Health checks owned by
 * another zone are not reused, because they are deleted with that zone.
 */
function knownChecks({ made }: ZoneManifest) {
  const refs = resourceRefsByStep(made);
  return (zone: string): { healthCheckId?: string } => {
    const healthCheckId = refs.get(checkStep(zone))?.id;
    return healthCheckId === undefined ? {} : { healthCheckId };
  };
}

/**
 * Returns the Route 53 health checks that the weighted records need and that do not exist yet.
 *
 * @throws {ZonewrightError} `Conflict` if the zone has no public port
 */
export function missingHealthChecks(
  manifest: ZoneManifest,
  records: readonly TrafficRecord[],
): Route53HealthCheck[] {
  const lacking = records.flatMap(({ weighted }) =>
    weighted !== undefined && weighted.healthCheckId === undefined ? [weighted.identifier] : [],
  );
  const [port] = zoneEndpoints(manifest).publicPorts;
  if (lacking.length > 0 && port === undefined)
    throw new ZonewrightError(
      'Conflict',
      `Cannot create a health check for zone "${manifest.zone}": its borders have no public port`,
    );
  return [...new Set(lacking)].map((zone) => ({
    zone,
    domain: `border.${zone}.${manifest.environment}`,
    port: port ?? 0,
  }));
}

export const healthCheckSteps = (checks: readonly Route53HealthCheck[]): PlannedStep[] =>
  checks.map(({ zone, domain, port }) => ({
    step: checkStep(zone),
    kind: 'health-check',
    name: domain,
    summary: `creating a Route 53 health check for ${domain}`,
    plan: { domain, port },
  }));

/** Gives each weighted record that lacks a health check a reference to the step that will create one. */
export const withHealthChecks = (records: readonly TrafficRecord[]) =>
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
