/** Whom Prometheus asks for the metrics of a zone's services: `monitoring_endpoints`, as its `http_sd` and `file_sd` read them. */
import { numbersOf } from './instances.ts';
import type { ServiceSpec } from '../spec/service.ts';

/** https://prometheus.io/docs/prometheus/latest/http_sd/ */
export interface TargetGroup {
  /** Names that the zone's machines and pods know: `7.web.zone.local:9100`. */
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

interface Zone {
  readonly zone: string;
  /** Services by their names. */
  readonly recorded: Readonly<
    Record<
      string,
      {
        readonly spec: Pick<ServiceSpec, 'monitoring_endpoints'>;
        readonly generations: readonly Parameters<typeof numbersOf>[0][];
      }
    >
  >;
}

/** Whether it takes more than what was written down. */
export const followsInstances = ({ recorded }: Zone): boolean =>
  Object.values(recorded).some(({ spec }) =>
    spec.monitoring_endpoints.some(({ type }) => type === 'dynamic'),
  );

/**
 * `static`, and without a type, all instances that there are to be, so that one that is not there is missed; `dynamic`
 * those that serve.
 *
 * @param routed what serves of each service, by instance number
 */
export const targetsOf = (
  { zone, recorded }: Zone,
  routed: Readonly<Record<string, { readonly hosts: Readonly<Record<number, string>> }>>,
): TargetGroup[] =>
  Object.entries(recorded).flatMap(([service, { spec, generations }]) =>
    spec.monitoring_endpoints.map(({ job_name: job = service, type, port, scheme }) => {
      const numbers =
        type === 'dynamic' ? Object.keys(routed[service]?.hosts ?? {}) : generations.flatMap(numbersOf);
      return {
        targets: numbers.map((number) => `${number}.${service}.zone.local:${port}`),
        labels: { job, __scheme__: scheme, service, zone },
      };
    }),
  );
