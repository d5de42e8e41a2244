/**
 * Route 53 TCP health checks. Their results determine which weighted records the name servers return.
 * https://docs.aws.amazon.com/Route53/latest/APIReference/API_CreateHealthCheck.html
 */
import { AwsError, type AwsResponse } from '../proxy/call.ts';
import { xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';
import { acceptsConnections } from '../../../connections/tcp.ts';
import { normalizeDnsName } from './records.ts';
import { route53Response } from './render.ts';
import type { Route53Request } from './request.ts';
import { newRoute53Id, type HealthCheck, type Route53Store } from './store.ts';

const CONNECT_MS = 4_000;

export function createHealthCheck(store: Route53Store, { call, fields }: Route53Request): AwsResponse {
  const callerReference = xmlText(fields, 'CallerReference') ?? '';
  const config = xmlChild(fields, 'HealthCheckConfig');
  const wanted = {
    callerReference,
    domain: normalizeDnsName(xmlText(config, 'FullyQualifiedDomainName') ?? ''),
    port: Number(xmlText(config, 'Port')),
    intervalSeconds: Number(xmlText(config, 'RequestInterval') ?? 30),
    threshold: Number(xmlText(config, 'FailureThreshold') ?? 3),
  };
  if (xmlText(config, 'Type') !== 'TCP' || wanted.domain === '.' || !(wanted.port > 0))
    throw new AwsError(
      'InvalidInput',
      'The sandbox supports only TCP health checks with a domain name and a port',
    );
  const existing = store.healthChecks.get(callerReference);
  // A caller reference can never be reused, even after its health check is deleted.
  if (existing === null || (existing && text(existing) !== text(wanted)))
    throw new AwsError(
      'HealthCheckAlreadyExists',
      `A health check with the reference ${callerReference} exists`,
      409,
    );
  const created = existing ?? {
    ...wanted,
    id: newRoute53Id('').toLowerCase(),
    tags: {},
    isHealthy: true,
    against: 0,
  };
  store.healthChecks.set(callerReference, created);
  return { ...route53Response(call, { HealthCheck: checkXml(created) }), status: existing ? 200 : 201 };
}

const text = ({
  domain,
  port,
  intervalSeconds,
  threshold,
}: Pick<HealthCheck, 'domain' | 'port' | 'intervalSeconds' | 'threshold'>) =>
  [domain, port, intervalSeconds, threshold].join(' ');

export function deleteHealthCheck(store: Route53Store, { call, id }: Route53Request): AwsResponse {
  store.healthChecks.set(requireHealthCheck(store, id).callerReference, null);
  return route53Response(call, {});
}

export const listHealthChecks = (store: Route53Store, { call }: Route53Request): AwsResponse =>
  route53Response(call, {
    HealthChecks: { HealthCheck: activeHealthChecks(store).map(checkXml) },
    Marker: '',
    IsTruncated: 'false',
    MaxItems: '100',
  });

export const activeHealthChecks = ({ healthChecks }: Route53Store): HealthCheck[] =>
  [...healthChecks.values()].filter((check) => check !== null);

/** @throws {AwsError} `NoSuchHealthCheck` */
export function requireHealthCheck(store: Route53Store, id: string): HealthCheck {
  const found = activeHealthChecks(store).find((check) => check.id === id);
  if (found) return found;
  throw new AwsError('NoSuchHealthCheck', `No health check exists with the specified ID: ${id}`, 404);
}

const checkXml = (check: HealthCheck): XmlObject => ({
  Id: check.id,
  CallerReference: check.callerReference,
  HealthCheckVersion: '1',
  HealthCheckConfig: {
    Type: 'TCP',
    Port: String(check.port),
    FullyQualifiedDomainName: check.domain.replace(/\.$/, ''),
    RequestInterval: String(check.intervalSeconds),
    FailureThreshold: String(check.threshold),
  },
});

/** Runs a health check once, against its domain's first A record. @returns whether the health state changed */
export async function probeHealthCheck(store: Route53Store, check: HealthCheck): Promise<boolean> {
  const records = store.served().flatMap((zone) => zone.records);
  const [address] = records.find(({ name, type }) => name === check.domain && type === 'A')?.values ?? [];
  const isUp =
    address !== undefined &&
    store.isLocalAddress(address) &&
    (await acceptsConnections({ host: address, port: check.port }, CONNECT_MS));
  check.against = isUp === check.isHealthy ? 0 : check.against + 1;
  if (check.against < check.threshold) return false;
  check.isHealthy = isUp;
  check.against = 0;
  return true;
}
