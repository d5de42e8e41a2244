import type { ParsedShortInput } from '../../domain/operations.ts';
import { driftText } from '../../domain/plans/zone/drift.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

/** Plans a comparison of a zone's AWS resources with its manifest. @throws {ClientError} unless the zone is active */
export async function prepare(
  { context }: RequestDependencies,
  { zone: name }: ParsedShortInput<'CheckDrift'>,
): Promise<OperationRequest<'CheckDrift'>> {
  const manifest = await findActiveZone(name, context);
  const { zone, environment, domain } = manifest;
  return {
    type: 'CheckDrift',
    id: `drift-${zone}`,
    question: `Compare ${domain} with its manifest?`,
    plan: `compare the AWS resources of ${domain} with its zone manifest; nothing is changed`,
    document: { zone },
    hash: 'compare',
    input: { zone, environment, bucket: context.store.bucket },
    done: driftText,
  };
}
