/** `zonewright service show`: prints a service's URLs and the health of its instances. */
import { ClientError } from '../../../connections/errors.ts';
import { withTemporal } from '../../../connections/session.ts';
import { formatServiceInstanceRange, type InstanceState } from '../../../domain/services/state/instances.ts';
import type { RecordedService } from '../../../domain/services/state/record.ts';
import { secretMountPath } from '../../../domain/services/spec/secrets.ts';
import { serviceUrls } from '../../../domain/services/state/urls.ts';
import { requireService, readZoneState } from '../../../planning/zones/zone-state.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { queryServiceInstances } from '../../../planning/zones/inspect.ts';
import { loadContext } from '../../../connections/contexts.ts';
import type { Output } from '../../terminal/output.ts';
import { serviceContainersOf } from '../../../domain/services/kubernetes/shape.ts';
import { committedVersionOf } from '../../../domain/services/state/committed.ts';
import { formatServiceLeftovers, type ServiceLeftovers } from '../../../domain/services/state/leftovers.ts';
import { findServiceLeftovers } from '../../../planning/leftovers/services.ts';
import { isSurgePodNumber } from '../../../domain/discovery/traffic.ts';
import { hasNoDeployment } from '../../../domain/services/spec/without-deployment.ts';
import { printable } from '../../../domain/text/printable.ts';

export async function printService(output: Output, name: string, service: string): Promise<void> {
  const state = await readZoneState(loadContext(), name);
  const { recorded: all, zone, domain } = state;
  const stored = requireService(all, service, zone);
  const { committed, ...recorded } = { ...stored, ...committedVersionOf(stored) };
  const attempted =
    committed === undefined ? {} : { attempted: { spec: stored.spec, version: stored.version } };
  const urls = serviceUrls(service, recorded.definition, state);
  const [instances, leftovers = []] = await liveStateOf(output, zone, service, stored);
  output.result(
    {
      format: 'service/1',
      zone,
      service,
      ...recorded,
      ...attempted,
      urls,
      instances: instances ?? null,
      leftovers,
    },
    (hasNoDeployment(recorded.spec) ? applicationText : serviceText)({
      service,
      domain,
      recorded,
      urls,
      instances,
      leftovers,
    }),
  );
}

/** Queries a service's instances and leftovers. Returns neither if the zone is unreachable, so the definition can still be shown. */
async function liveStateOf(
  output: Output,
  zone: string,
  service: string,
  recorded: RecordedService,
): Promise<[instances?: readonly InstanceState[] | undefined, leftovers?: ServiceLeftovers[]]> {
  try {
    return await withTemporal((session) =>
      Promise.all([
        queryServiceInstances(session.client, zone, service),
        findServiceLeftovers(session, { zone, recorded: { [service]: recorded } }),
      ]),
    );
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    output.progress(error.message);
    return [];
  }
}

interface ServiceDetails {
  readonly service: string;
  readonly domain: string;
  readonly recorded: RecordedService;
  readonly urls: readonly string[];
  readonly instances: readonly InstanceState[] | undefined;
  readonly leftovers: readonly ServiceLeftovers[];
}

function applicationText({ service, domain, recorded, leftovers }: ServiceDetails): string {
  const { version, operation, at, spec } = recorded;
  const rows = (spec.from?.members ?? []).map(({ kind, namespace, name, containers = [] }) =>
    [kind, namespace, name, containers.map(({ image }) => image).join(', ')].map((text) => printable(text)),
  );
  return [
    `${service} of ${domain}: an application without a Deployment, version ${version}`,
    `changed    ${at} by ${operation}`,
    ...leftovers.map((one) => `warning    ${formatServiceLeftovers(one)}`),
    '',
    formatTable(['kind', 'namespace', 'name', 'images'], rows),
    '',
    'kubectl shows the state of its pods, and "zonewright service routes" that of its Ingresses',
  ].join('\n');
}

function serviceText({ service, domain, recorded, urls, instances, leftovers }: ServiceDetails): string {
  const { generations, version, operation, at, spec, definition } = recorded;
  const known = generations.map((one) => formatServiceInstanceRange(service, one)).join(' and ');
  return [
    `${service} of ${domain}: ${known}, version ${version}`,
    `URLs       ${urls.length > 0 ? urls.join('\n           ') : 'none (internal only)'}`,
    `changed    ${at} by ${operation}`,
    ...leftovers.map((one) => `warning    ${formatServiceLeftovers(one)}`),
    '',
    instances === undefined
      ? "Service instance status is unknown: the zone's Temporal worker is not responding"
      : formatTable(
          ['instance', 'node', 'address', 'status', 'restarts'],
          instances.map((one) => [
            `@${one.instance}`,
            one.node || '-',
            one.address || '-',
            stateText(one) + (isSurgePodNumber(one.instance) ? ' (surge pod)' : ''),
            String(one.restarts),
          ]),
        ),
    '',
    ...(spec.secrets === undefined
      ? []
      : [
          formatTable(
            ['secret', 'version', 'mounted at'],
            spec.secrets.map((one) => [one.name, one.version ?? '', secretMountPath(one)]),
          ),
          '',
        ]),
    serviceContainersOf(spec).length === 0
      ? `systemd unit ${service}@.service in the machine image, port ${definition.port}`
      : formatTable(
          ['container', 'image', 'port'],
          serviceContainersOf(spec).map(({ name, image, port }) => [name, image, String(port ?? '')]),
        ),
  ].join('\n');
}

function stateText({ healthy, routed, because = 'not ready' }: InstanceState): string {
  if (!healthy) return because.split('\n')[0] ?? because;
  return routed ? 'healthy, routed' : 'healthy, not routed';
}
