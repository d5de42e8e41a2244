import { driftText } from '../../domain/zone/operations/drift.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { operationRequest, type OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

/** Plans a comparison of a zone's AWS resources with its manifest. @throws {ClientError} unless the zone is active */
export async function prepareCheckDrift(
  { context }: RequestDependencies,
  name: string,
): Promise<OperationRequest<'CheckDrift'>> {
  const manifest = await findActiveZone(name, context);
  const { zone, environment, domain } = manifest;
  return operationRequest({
    type: 'CheckDrift',
    id: `drift-${zone}`,
    question: `Compare ${domain} with its manifest?`,
    plan: `compare the AWS resources of ${domain} with its zone manifest; nothing is changed`,
    document: { zone },
    hash: 'compare',
    input: { zone, environment, bucket: context.store.bucket },
    done: driftText,
  });
}
