import { ClientError, EXIT } from '../../connections/errors.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { resolveEndpoints } from '../../domain/services/spec/endpoints.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { parse } from '../../domain/input/parse.ts';
import { requireService, readZoneState } from '../services/zone-state.ts';
import { readServices, withContainerImages } from '../services/read-services.ts';
import { readRevisions, selectRollbackRevision } from '../services/revisions.ts';
import { assertNoUrlCredentialsInServices } from '../input/credentials-in-files.ts';
import { documentName, type UserDocument } from '../input/yaml-file.ts';
import { operationRequest, type OperationRequest } from '../request.ts';
import type { RollFlags } from '../services/roll-options.ts';
import { prepareServiceChange } from '../services/service-change.ts';
import type { RequestDependencies } from '../sources.ts';

export interface RollingUpdateOptions extends RollFlags {
  /** Services file to take the spec from. Default: the running spec. */
  readonly file?: UserDocument;
  /** New container images, each written as `<image>` or `<container>=<image>`. */
  readonly image?: readonly string[];
}

type Request = Promise<OperationRequest<'RollingServiceUpdate'>>;

/**
 * Plans a rolling update of one service.
 *
 * @throws {ClientError} if the zone has no such service, or neither an image nor a file is given
 */
export async function prepareRollingUpdate(
  sources: RequestDependencies,
  name: string,
  service: string,
  flags: RollingUpdateOptions,
): Request {
  // Validate the file first, so that its errors are reported even if AWS is unreachable.
  const file = await servicesOfFile(service, flags);
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const recorded = requireService(zoneState.recorded, service, zoneState.zone);
  assertNoUrlCredentialsInServices(
    file ?? {},
    zoneState.recorded,
    documentName(flags.file ?? ''),
    sources.progress,
  );
  const given = file && resolveEndpoints(zoneState, file)[service];
  const spec = withContainerImages(service, given ?? recorded.spec, flags.image ?? []);
  return prepareServiceChange(sources, zoneState, { service, spec }, flags);
}

/** Plans replacing all instances without changing the spec. @throws {ClientError} if the zone has no such service */
export async function prepareServiceRestart(
  sources: RequestDependencies,
  name: string,
  service: string,
  flags: RollFlags,
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { spec } = requireService(zoneState.recorded, service, zoneState.zone);
  return prepareServiceChange(sources, zoneState, { service, spec, restart: true }, flags);
}

/**
 * Plans a change of the number of instances.
 *
 * @param count `all` or a number, as typed by the user
 * @throws {InvalidInput} if `count` is neither
 */
export async function prepareServiceScale(
  sources: RequestDependencies,
  name: string,
  service: string,
  count: string,
  flags: RollFlags,
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { spec } = requireService(zoneState.recorded, service, zoneState.zone);
  const { num_instances } = parse(
    serviceSchema.pick({ num_instances: true }),
    { num_instances: /^\d+$/.test(count) ? Number(count) : count },
    'the number of instances',
  );
  // `min_available` cannot exceed the number of instances.
  const maxInstances = Number(num_instances) || Infinity;
  const scaled = {
    ...spec,
    num_instances,
    ...(typeof spec.min_available === 'number'
      ? { min_available: Math.min(spec.min_available, maxInstances) }
      : {}),
  };
  return prepareServiceChange(sources, zoneState, { service, spec: scaled }, flags);
}

/** Plans a rollback of a service to an earlier revision. @throws {ClientError} if the revision does not exist */
export async function prepareServiceRollback(
  sources: RequestDependencies,
  name: string,
  service: string,
  { to, ...flags }: RollFlags & { readonly to?: number },
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const revisions = await readRevisions(sources.context, zoneState, service);
  const { spec } = selectRollbackRevision(revisions, zoneState, service, to);
  const request = await prepareServiceChange(sources, zoneState, { service, spec }, flags);
  // A queued rollback must not pass the rolls that it is meant to follow.
  return request.input.queued
    ? request
    : operationRequest({ ...request, input: { ...request.input, urgent: true } });
}

/** Reads the service from `--file`. Returns undefined if only `--image` is given. */
async function servicesOfFile(
  service: string,
  { file, image }: RollingUpdateOptions,
): Promise<ServicesSpec | undefined> {
  if (file !== undefined)
    return { [service]: requireService(await readServices(file), service, `"${documentName(file)}"`) };
  if (image !== undefined) return undefined;
  throw new ClientError(EXIT.usage, `Cannot roll "${service}": no image or file is specified`, {
    expectation: '--image or --file; use "service restart" to replace instances without a change',
  });
}
