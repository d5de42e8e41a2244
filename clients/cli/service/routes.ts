/** `zonewright service routes`: prints a zone's routes, the state of each router, and instances that are not routed. */
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { withTemporal } from '../../../connections/session.ts';
import type {
  DiscoveryState,
  PublicCertificate,
  RouterReport,
  ServiceRoute,
  IngressSummary,
} from '../../../domain/discovery/values.ts';
import { readZoneState } from '../../../planning/zones/zone-state.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { queryServiceDiscoveryState } from '../../../planning/zones/inspect.ts';
import { routeWeights } from '../../../domain/discovery/layout.ts';
import type { Output } from '../../terminal/output.ts';

export const printRoutes = (output: Output, name: string | undefined): Promise<ExitCode> =>
  withTemporal(async ({ client, context }) => {
    const { zone, domain } = await readZoneState(context, name);
    const found = await queryServiceDiscoveryState(client, zone);
    if (found === undefined) {
      throw new ClientError(
        'failed',
        `Cannot inspect ${domain}: the zone's Temporal worker is not responding`,
        {
          expectation: `a running border; "zonewright node list ${zone}" shows the state of the machines`,
        },
      );
    }
    output.result({ format: 'routes/1', zone, ...found }, formatZoneRoutes(domain, found));
    return EXIT.done;
  });

/** Formats a zone's routes, routers and certificates. Problems come last, where they are easiest to see. */
function formatZoneRoutes(domain: string, state: DiscoveryState): string {
  const { services, routers, nodeRouters, frozen, problems, certificates = {}, ingresses = [] } = state;
  const rows = Object.entries(services).map(([service, view]) => [
    service,
    reachedBy(service, view, ingresses),
    instancesText(view) || 'none',
  ]);
  const ingressRows = ingresses.flatMap(({ ingress, routes }) =>
    routes.map(({ route, backend, endpoints }) => [ingress, route, backend, String(endpoints)]),
  );
  const list = (title: string, lines: readonly string[]) =>
    lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${line}`)];
  return [
    `${domain}:`,
    rows.length === 0 ? 'No services are routed' : formatTable(['service', 'reached by', 'instances'], rows),
    ...(ingressRows.length === 0
      ? []
      : ['', formatTable(['Ingress', 'route', 'Service', 'endpoints'], ingressRows)]),
    ...list('routers:', [
      ...Object.entries({ ...routers, ...nodeRouters?.late }).map(
        ([id, report]) => `${id}  ${routerText(report)}`,
      ),
      ...(nodeRouters
        ? [`${nodeRouters.upToDate} of ${nodeRouters.count} HAProxy routers on worker nodes are up to date`]
        : []),
    ]),
    ...list(
      'certificates:',
      Object.entries(certificates).map(([host, one]) => `${host}  ${certificateText(one)}`),
    ),
    ...list(
      'frozen services (no instance is registered, so HAProxy routers keep the last known instances):',
      frozen.map((service) => service),
    ),
    ...list(
      'skipped, not routed:',
      problems.map(({ key, reason }) => `${key}: ${reason}`),
    ),
    ...list(
      'problems of Ingresses:',
      ingresses.flatMap((one) => one.problems.map((problem) => `${one.ingress}: ${problem}`)),
    ),
  ].join('\n');
}

function instancesText(view: ServiceRoute): string {
  const weights = routeWeights(view);
  const note = (number: number): string =>
    view.unready?.[number] ? ' (unhealthy)' : weights.has(number) ? '' : ' (standby)';
  return Object.entries({ ...view.hosts, ...view.unready })
    .map(([number, address]) => `@${number} ${address}${note(Number(number))}`)
    .join(', ');
}

const reachedBy = (
  service: string,
  { scheme, names, hostPort, signIn }: ServiceRoute,
  ingresses: readonly IngressSummary[],
): string =>
  scheme !== 'tcp'
    ? `${[service, ...names].join(', ')}${signIn ? ' (sign-in required)' : ''}`
    : hostPort === undefined
      ? ingresses
          .filter((one) => one.services.includes(service))
          .map(({ ingress }) => `Ingress ${ingress}`)
          .join(', ') || 'internal only'
      : `TCP port ${hostPort}`;

function certificateText({ notAfter, error, retryAt }: PublicCertificate): string {
  const until = notAfter === undefined ? 'none yet' : `until ${notAfter.slice(0, 10)}`;
  return error === undefined ? until : `${until}; next attempt at ${retryAt}: ${error}`;
}

function routerText(report: RouterReport | null): string {
  if (report === null) return 'not reporting';
  const { revision, drained, at, error } = report;
  const old = drained < revision ? `, older connections still use revision ${drained}` : '';
  return `revision ${revision}${old}, ${at.slice(11, 19)} UTC${error === undefined ? '' : `: ${error}`}`;
}
