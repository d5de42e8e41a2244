/** `zonewright service routes`: what routers are told at this moment, how far they are, and what was skipped. */
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { withTemporal } from '../../../connections/session.ts';
import type {
  DiscoveryState,
  PublicCertificate,
  RouterReport,
  ServiceView,
} from '../../../domain/discovery/values.ts';
import { readZoneState } from '../../services/zone-state.ts';
import { table, type Output } from '../../terminal/output.ts';
import { lookAtDiscovery } from '../../zones/inspect.ts';

export const printRoutes = (output: Output, name: string | undefined): Promise<ExitCode> =>
  withTemporal(async ({ client, context }) => {
    const { zone, domain } = await readZoneState(context, name);
    const found = await lookAtDiscovery(client, zone);
    if (found === undefined) {
      throw new ClientError(EXIT.failed, `Cannot look into ${domain}: nobody in it answers`, {
        expectation: `a worker on its border; "zonewright node list ${zone}" says which machines run`,
      });
    }
    output.result({ format: 'routes/1', zone, ...found }, routesText(domain, found));
    return EXIT.done;
  });

/** What is wrong comes last, where people look first. */
export function routesText(domain: string, state: DiscoveryState): string {
  const { services, routers, nodeRouters, frozen, problems, certificates = {} } = state;
  const rows = Object.entries(services).map(([service, view]) => [
    service,
    reachedBy(service, view),
    Object.entries(view.hosts)
      .map(([number, address]) => `@${number} ${address}`)
      .join(', ') || 'nobody',
  ]);
  const list = (title: string, lines: readonly string[]) =>
    lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${line}`)];
  return [
    `${domain}:`,
    rows.length === 0 ? 'No service is routed' : table(['service', 'reached by', 'instances'], rows),
    ...list('routers:', [
      ...Object.entries({ ...routers, ...nodeRouters?.late }).map(
        ([id, report]) => `${id}  ${routerText(report)}`,
      ),
      ...(nodeRouters
        ? [`${nodeRouters.upToDate} of ${nodeRouters.count} routers on workers are up to date`]
        : []),
    ]),
    ...list(
      'certificates:',
      Object.entries(certificates).map(([host, one]) => `${host}  ${certificateText(one)}`),
    ),
    ...list(
      'all presence is lost, so nothing is taken out:',
      frozen.map((service) => service),
    ),
    ...list(
      'skipped, not routed:',
      problems.map(({ key, reason }) => `${key}: ${reason}`),
    ),
  ].join('\n');
}

const reachedBy = (service: string, { scheme, names, hostPort, signIn }: ServiceView): string =>
  scheme !== 'tcp'
    ? `${[service, ...names].join(', ')}${signIn ? ' (signed in)' : ''}`
    : hostPort === undefined
      ? 'nobody outside'
      : `TCP port ${hostPort}`;

function certificateText({ notAfter, error, retryAt }: PublicCertificate): string {
  const until = notAfter === undefined ? 'none yet' : `until ${notAfter.slice(0, 10)}`;
  return error === undefined ? until : `${until}; asked again at ${retryAt}: ${error}`;
}

function routerText(report: RouterReport | null): string {
  if (report === null) return 'silent';
  const { revision, drained, at, error } = report;
  const old = drained < revision ? `, still routes by ${drained}` : '';
  return `revision ${revision}${old}, ${at.slice(11, 19)} UTC${error === undefined ? '' : `: ${error}`}`;
}
