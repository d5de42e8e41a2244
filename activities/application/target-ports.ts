/** Lets the routes of Ingresses reach a trial whose Service changes only later, and the old pods after that change. */
import { INGRESS_SOURCES } from '../../domain/ingress/objects.ts';
import { podOfWorkload } from './routes-plan.ts';
import { servicePortKey } from '../../domain/discovery/ingress-servers.ts';
import { targetPortOf } from '../../domain/ingress/backends.ts';
import type { ApplicationAccess } from './cluster.ts';
import { changeTrafficSplit } from '../service/traffic.ts';

interface ServiceAndDeployment {
  readonly service: unknown;
  readonly deployment: unknown;
}

function targetPortsOf({ service, deployment }: ServiceAndDeployment): Map<string, number | undefined> {
  const { data } = INGRESS_SOURCES.services.schema.safeParse(service);
  const pod = podOfWorkload(deployment, '');
  if (!data || !pod) return new Map();
  const ports = data.spec.ports.filter(({ protocol }) => protocol === 'TCP');
  return new Map(
    ports.map((one) => [
      servicePortKey({ service: data.metadata.name, port: one.port }),
      targetPortOf(data, one, pod),
    ]),
  );
}

export async function recordTargetPorts(
  access: ApplicationAccess,
  service: string,
  operation: string,
  live: ServiceAndDeployment,
  wanted: ServiceAndDeployment,
): Promise<void> {
  const nextPorts = targetPortsOf(wanted);
  const ports = [...targetPortsOf(live)].flatMap(([key, old]) => {
    const next = nextPorts.get(key);
    return old && next ? [[key, { old, next }] as const] : [];
  });
  await changeTrafficSplit(access, service, (stored) =>
    stored?.operation === operation
      ? { ...stored, targetPorts: { ...Object.fromEntries(ports), ...stored.targetPorts } }
      : stored,
  );
}
