/**
 * An application without a Deployment has one service that stands for all its objects. That service holds the application's
 * bundle and revisions, and has no pods and no route of its own.
 */
import { InvalidInput } from '../../errors.ts';
import type { ApplicationMember, PodTemplate, ServiceDeployment } from './deployment.ts';
import type { ServiceSpec } from './service.ts';
import { formatServiceInstanceRange } from '../state/instances.ts';
import type { RecordedService } from '../state/record.ts';
import { printable } from '../../text/printable.ts';

/** Versions up to 0.6.0 cannot read a zone's record if a service in it has no container. Nothing runs this template. */
export const PLACEHOLDER_TEMPLATE: PodTemplate = {
  metadata: { labels: {} },
  spec: { containers: [{ name: 'none', image: 'none:0' }] },
};

export const hasNoDeployment = (
  spec: { readonly from?: ServiceDeployment | undefined } | undefined,
): boolean => spec?.from?.hasNoDeployment === true;

/** The spec of the Deployment that a service has in the cluster. After an unfinished release, that can be either version's. */
export const deploymentSpecOf = (recorded: RecordedService | undefined): ServiceSpec | undefined =>
  [recorded?.spec, recorded?.committed?.spec].find((spec) => spec?.from && !hasNoDeployment(spec));

/** False if the routers have no definition of the service. */
export const isRouted = (recorded: RecordedService): boolean =>
  !hasNoDeployment(recorded.spec) || deploymentSpecOf(recorded) !== undefined;

export const workloadsOf = ({ from }: ServiceSpec): ApplicationMember[] =>
  from?.members?.filter(({ containers }) => containers !== undefined) ?? [];

const MAX_NAMED_WORKLOADS = 3;

/** What a service runs, such as `web@3…7`, `2 pods of web` or `StatefulSet db`. */
export function runningText(
  service: string,
  { spec, generations }: Pick<RecordedService, 'spec' | 'generations'>,
): string {
  if (!hasNoDeployment(spec))
    return generations.map((one) => formatServiceInstanceRange(service, one)).join(' and ');
  const labels = workloadsOf(spec).map(({ kind, name }) => printable(`${kind} ${name}`));
  const { length: more } = labels.splice(MAX_NAMED_WORKLOADS);
  return `${labels.join(', ') || 'no workload'}${more > 0 ? ` and ${more} more` : ''}`;
}

/** @throws {InvalidInput} for a change that only a Deployment can make */
export function assertHasDeployment(service: string, spec: ServiceSpec, change: string): void {
  if (!hasNoDeployment(spec)) return;
  const expected = `a service with a Deployment for ${change}. This application has none: change its manifests, and run "service apply"`;
  throw new InvalidInput(`the change of "${service}"`, [{ path: 'service', value: service, expected }]);
}
