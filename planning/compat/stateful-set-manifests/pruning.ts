/**
 * A service from manifests that runs as StatefulSets has no application, and its record does not name its file. `--prune`
 * must stop it once it has left its file, but must not stop the services of other files.
 */
import pMap from 'p-map';
import { z } from 'zod';
import type { AwsClients } from '../../../connections/aws.ts';
import { listObjects, readDocument } from '../../../connections/zone-store.ts';
import { isEqualJson } from '../../../domain/hash.ts';
import { ownProperty } from '../../../domain/input/parse.ts';
import { servicesKey, servicesSchema, type ServicesSpec } from '../../../domain/services/spec/spec.ts';
import type { ZoneState } from '../../../domain/services/state/zone-state.ts';
import { isOperationRecordKey, operationFolder } from '../../../domain/store/operation-text.ts';
import { readStoredRevisions } from '../../zones/zone-state.ts';
import type { ServiceDeployment } from '../../../domain/services/spec/deployment.ts';

type Store = Pick<AwsClients, 's3'>;

/** Only a client sets `changes`. An upgrade or a recovery applies the services of all files at once, without it. */
const applyByUserSchema = z.object({
  input: z.object({ services: z.string(), changes: z.array(z.string()) }),
});

/** The services from manifests that have no application, except those in `known`. */
const servicesWithoutApplication = ({ recorded }: ZoneState, known: readonly string[]): string[] =>
  Object.entries(recorded)
    .filter(
      ([
        service,
        {
          spec: { from },
        },
      ]) => from && from.application === undefined && !known.includes(service),
    )
    .map(([service]) => service);

/** Finds the services without an application that an earlier version of these manifests defined. */
export async function findDroppedServices(
  aws: Store,
  bucket: string,
  zoneState: ZoneState,
  file: ServicesSpec,
): Promise<string[]> {
  const candidates = servicesWithoutApplication(zoneState, Object.keys(file));
  const renamed = candidates.filter((service) => isRenamed(service, zoneState, file));
  const own = new Set([...Object.keys(file), ...renamed]);
  const isOwn = ([service, { from }]: [string, ServicesSpec[string]]): boolean =>
    own.has(service) && from?.namespace === (ownProperty(file, service)?.from ?? from)?.namespace;
  const ifDropped = async (service: string): Promise<string[]> =>
    own.has(service) || Object.entries(await lastManifestsOf(aws, bucket, zoneState, service)).some(isOwn)
      ? [service]
      : [];
  return (await pMap(candidates, ifDropped, { concurrency: 8 })).flat();
}

/** True if the file has a new Deployment that is the same workload as the service. */
function isRenamed(service: string, { recorded }: ZoneState, file: ServicesSpec): boolean {
  const former = workloadOf(recorded[service]?.spec.from);
  return Object.entries(file).some(
    ([name, { from }]) => !Object.hasOwn(recorded, name) && isEqualJson(workloadOf(from), former),
  );
}

/** Labels alone are not enough, because some users give all their pods the same labels. */
const workloadOf = (from: ServiceDeployment | undefined): object => ({
  namespace: from?.namespace,
  labels: from?.template.metadata.labels,
  programs: from?.template.spec.containers.map(({ image, command, args }) => ({
    repository: image.replace(/[:@][^/]*$/, ''),
    command,
    args,
  })),
});

/** All services of the manifests with which a user last changed this service. Empty if that is not known. */
async function lastManifestsOf(
  aws: Store,
  bucket: string,
  zoneState: ZoneState,
  service: string,
): Promise<ServicesSpec> {
  try {
    for (const { operation } of (await readStoredRevisions(aws, bucket, zoneState, service)).toReversed()) {
      const applied = operation.startsWith('services-') && (await servicesAppliedBy(aws, bucket, operation));
      if (applied) return isServicesFile(applied) ? {} : applied;
    }
  } catch (error) {
    // A pipeline may not read the records of operations.
    if ((error as Error).name !== 'AccessDenied') throw error;
  }
  return {};
}

async function servicesAppliedBy(
  aws: Store,
  bucket: string,
  operation: string,
): Promise<ServicesSpec | undefined> {
  const found = (await listObjects(aws, bucket, operationFolder(operation))).find(({ key }) =>
    isOperationRecordKey(key),
  );
  const record = found && (await readDocument(aws, { bucket, key: found.key }, z.unknown(), 'record'));
  const input = applyByUserSchema.safeParse(record).data?.input;
  return input && readDocument(aws, { bucket, key: servicesKey(input.services) }, servicesSchema, 'services');
}

/** A services file can name the manifests of several applications. */
const isServicesFile = (services: ServicesSpec): boolean =>
  Object.values(services).some(({ from, public_endpoints: endpoints }) => !from || endpoints.length > 0);

/** Names the services that `--prune` leaves running, because they may come from other manifests. */
export function unprunedServicesNotes(zoneState: ZoneState, concerned: readonly string[]): string[] {
  const others = servicesWithoutApplication(zoneState, concerned);
  if (others.length === 0) return [];
  return [
    `note: --prune does not stop ${others.join(', ')}, which may come from other manifests; "zonewright service rm ${zoneState.zone} SERVICE" stops a service`,
  ];
}
