/** Turns the `monitoring_endpoints` of a zone's services into Prometheus targets, in `http_sd` and `file_sd` format. */
import { instanceNumbers } from './instances.ts';
import type { ServiceSpec } from '../spec/service.ts';
import { isDeploymentNumber } from '../../discovery/deployment-pods.ts';

/** A group of Prometheus scrape targets, in the format of https://prometheus.io/docs/prometheus/latest/http_sd/ */
export interface PrometheusTargetGroup {
  /** Names that resolve inside the zone, such as `7.web.zone.local:9100`. */
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

interface Zone {
  readonly zone: string;
  /** The zone's deployed services, keyed by name. */
  readonly recorded: Readonly<
    Record<
      string,
      {
        readonly spec: Pick<ServiceSpec, 'monitoring_endpoints'>;
        readonly generations: readonly Parameters<typeof instanceNumbers>[0][];
      }
    >
  >;
}

/** True if any endpoint is `dynamic`, so that the targets depend on the routing table as well as the record. */
export const hasDynamicScrapeTargets = ({ recorded }: Zone): boolean =>
  Object.values(recorded).some(({ spec }) =>
    spec.monitoring_endpoints.some(({ type }) => type === 'dynamic'),
  );

/**
 * Returns the Prometheus targets of a zone's services. A `static` endpoint, the default, targets every recorded
 * instance, so a missing one shows as down. A `dynamic` endpoint targets only the instances that are serving.
 *
 * @param routed the serving instances of each service, by instance number
 */
export const scrapeTargets = (
  { zone, recorded }: Zone,
  routed: Readonly<Record<string, { readonly hosts: Readonly<Record<number, string>> }>>,
): PrometheusTargetGroup[] =>
  Object.entries(recorded).flatMap(([service, { spec, generations }]) =>
    spec.monitoring_endpoints.map(({ job_name: job = service, type, port, scheme }) => {
      const serving = Object.keys(routed[service]?.hosts ?? {}).map(Number);
      // The pods of a Deployment have no numbers in advance.
      const expected = generations.filter(({ first }) => !isDeploymentNumber(first)).flatMap(instanceNumbers);
      const numbers = type === 'dynamic' ? serving : [...expected, ...serving.filter(isDeploymentNumber)];
      return {
        targets: numbers.map((number) => `${number}.${service}.zone.local:${port}`),
        labels: { job, __scheme__: scheme, service, zone },
      };
    }),
  );
