import type { ParsedShortInput } from '../../domain/operations.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { resolveEndpoints } from '../../domain/services/spec/endpoints.ts';
import { parse } from '../../domain/input/parse.ts';
import { defined, documentOf, invalidKey, refuseTogether } from '../input/short-input.ts';
import { requireService, readZoneState } from '../zones/zone-state.ts';
import { readServices, withContainerImages } from '../services/read-services.ts';
import { readRevisions, selectRollbackRevision } from '../services/revisions.ts';
import { assertNoUrlCredentialsInServices } from '../input/credentials-in-files.ts';
import { documentName, type UserDocument } from '../input/yaml-file.ts';
import type { OperationRequest } from '../request.ts';
import { type RollFlags, rollFlagsOf } from '../services/roll-options.ts';
import { prepareServiceChange } from '../services/service-change.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { PendingBundles } from '../secrets/bundles.ts';
import { autoscalerOf } from '../../domain/services/spec/deployment.ts';
import { ClientError } from '../../connections/errors.ts';

interface RollingUpdateOptions extends RollFlags {
  /** Services file to take the spec from. Default: the running spec. */
  readonly file?: UserDocument;
  readonly namespace?: string;
  /** New container images, each written as `<image>` or `<container>=<image>`. */
  readonly image?: readonly string[];
}

type Request = Promise<OperationRequest<'RollingServiceUpdate'>>;

/** `service roll`, `service restart`, `service scale` or `service rollback`. */
export async function prepare(
  sources: RequestDependencies,
  input: ParsedShortInput<'RollingServiceUpdate'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'RollingServiceUpdate'>> {
  const { zone, service, restart, instances, rollback, to, withChecks, queue, supersede } = input;
  for (const change of ['image', 'file', 'services'] as const)
    refuseTogether(input, [change, 'restart', 'instances', 'rollback'], what);
  if (to !== undefined && !rollback) throw invalidKey(what, 'to', to, 'only together with "rollback": true');
  if (withChecks && !rollback)
    throw invalidKey(what, 'withChecks', withChecks, 'only together with "rollback": true');
  const flags = { ...rollFlagsOf(input, what), ...defined({ queue, supersede }) };
  if (restart) return prepareServiceRestart(sources, zone, service, flags);
  if (instances !== undefined) return prepareServiceScale(sources, zone, service, instances, flags);
  if (rollback)
    return prepareServiceRollback(sources, zone, service, {
      ...flags,
      ...defined({ to }),
      ...(!withChecks && { rollback }),
    });
  const file = documentOf(input, 'services', what);
  const image = typeof input.image === 'string' ? [input.image] : input.image;
  if (file === undefined && image === undefined)
    throw invalidKey(
      what,
      'image',
      image,
      'the new image, or one of "services", "restart", "instances" and "rollback"',
    );
  return prepareRollingUpdate(sources, zone, service, {
    ...flags,
    ...defined({ file, image, namespace: input.namespace }),
  });
}

/**
 * Plans a rolling update of one service.
 *
 * @throws {ClientError} if the zone has no such service
 */
async function prepareRollingUpdate(
  sources: RequestDependencies,
  name: string,
  service: string,
  flags: RollingUpdateOptions,
): Request {
  const bundles = new PendingBundles(sources);
  // Validate the file first, so that its errors are reported even if AWS is unreachable.
  const file =
    flags.file === undefined
      ? undefined
      : {
          [service]: requireService(
            await readServices(flags.file, { bundles, namespace: flags.namespace }),
            service,
            `"${documentName(flags.file)}"`,
          ),
        };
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
  const request = await prepareServiceChange(sources, zoneState, { service, spec }, flags);
  return given?.from ? { ...request, provide: () => bundles.upload() } : request;
}

/** Plans replacing all instances without changing the spec. @throws {ClientError} if the zone has no such service */
async function prepareServiceRestart(
  sources: RequestDependencies,
  name: string,
  service: string,
  flags: RollFlags,
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { spec } = requireService(zoneState.recorded, service, zoneState.zone);
  return prepareServiceChange(sources, zoneState, { service, spec, restart: true }, flags);
}

async function prepareServiceScale(
  sources: RequestDependencies,
  name: string,
  service: string,
  count: number | 'all',
  flags: RollFlags,
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { spec } = requireService(zoneState.recorded, service, zoneState.zone);
  const autoscaler = autoscalerOf(spec.from);
  if (autoscaler)
    throw new ClientError(
      'refused',
      `Cannot scale "${service}": HorizontalPodAutoscaler "${autoscaler.name}" does`,
      { expectation: 'a change of its minReplicas in the manifests' },
    );
  const { num_instances } = parse(
    serviceSchema.pick({ num_instances: true }),
    { num_instances: count },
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
async function prepareServiceRollback(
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
  return request.input.queued ? request : { ...request, input: { ...request.input, urgent: true } };
}
