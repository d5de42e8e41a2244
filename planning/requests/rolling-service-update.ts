import type { ParsedShortInput } from '../../domain/operations.ts';
import { serviceSchema, type ServiceSpec } from '../../domain/services/spec/service.ts';
import { resolveEndpoints } from '../../domain/services/spec/endpoints.ts';
import { parse } from '../../domain/input/parse.ts';
import { defined, documentOf, invalidKey, refuseTogether } from '../input/short-input.ts';
import { requireService, readZoneState } from '../zones/zone-state.ts';
import { withContainerImages } from '../services/read-services.ts';
import { readRevisionsToRollBack, selectRollbackRevision } from '../services/revisions.ts';
import { assertNoUrlCredentialsInServices } from '../input/credentials-in-files.ts';
import { documentName, type UserDocument } from '../input/yaml-file.ts';
import type { OperationRequest } from '../request.ts';
import { type RollFlags, rollFlagsOf } from '../services/roll-options.ts';
import { prepareServiceChange, type WantedChange } from '../services/service-change.ts';
import { withRunningServices } from '../services/running-services.ts';
import { committedVersionOf, hasUnfinishedRoll } from '../../domain/services/state/committed.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { autoscalerOf } from '../../domain/services/spec/deployment.ts';
import { ClientError } from '../../connections/errors.ts';
import { readFileInZone } from '../services/applications-in-zone.ts';
import { othersAtRevision } from '../services/application-rollback.ts';
import { MAX_INSTANCES } from '../../domain/services/spec/strategy.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { assertHasDeployment, deploymentSpecOf } from '../../domain/services/spec/without-deployment.ts';

interface RollingUpdateOptions extends RollFlags {
  /** Services file to take the spec from. Default: the committed spec. */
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
  // Validate the file first, so that its errors are reported even if AWS is unreachable.
  const read =
    flags.file === undefined
      ? undefined
      : await readFileInZone(sources, flags.file, 'RollingServiceUpdate', {
          zone: name,
          service,
          namespace: flags.namespace,
        });
  const file = read && {
    [service]: requireService(read.services, service, `"${documentName(flags.file ?? '')}"`),
  };
  const zoneState = read?.zoneState ?? (await readZoneState(sources.context, name, 'RollingServiceUpdate'));
  requireService(zoneState.recorded, service, zoneState.zone);
  assertNoUrlCredentialsInServices(
    file ?? {},
    zoneState.recorded,
    documentName(flags.file ?? ''),
    sources.progress,
  );
  const given = file && resolveEndpoints(zoneState, file)[service];
  const wanted = editCommittedSpec(zoneState, service, flags, (spec) => {
    if (flags.image) assertHasDeployment(service, given ?? spec, '--image');
    if (given && deploymentSpecOf(zoneState.recorded[service]))
      assertHasDeployment(service, given, 'a roll that keeps its Deployment');
    return withContainerImages(service, given ?? spec, flags.image ?? []);
  });
  const state = await withRunningServices(sources, zoneState, [service]);
  const request = await prepareServiceChange(sources, state, { ...wanted, bundles: read?.bundles }, flags);
  return read && given?.from ? { ...request, provide: () => read.bundles.upload(zoneState.zone) } : request;
}

/** @throws {ClientError} if the zone has no such service */
function editCommittedSpec(
  zoneState: ZoneState,
  service: string,
  { queue, supersede }: RollFlags,
  edit: (spec: ServiceSpec) => ServiceSpec,
): WantedChange {
  const recorded = requireService(zoneState.recorded, service, zoneState.zone);
  const spec = edit(committedVersionOf(recorded).spec);
  return { service, spec, afterOpenRoll: queue && !supersede ? edit(recorded.spec) : undefined };
}

/** Plans replacing all instances without changing the spec. @throws {ClientError} if the zone has no such service */
async function prepareServiceRestart(
  sources: RequestDependencies,
  name: string,
  service: string,
  flags: RollFlags,
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const wanted = { ...editCommittedSpec(zoneState, service, flags, (spec) => spec), restart: true };
  return prepareServiceChange(
    sources,
    await withRunningServices(sources, zoneState, [service]),
    wanted,
    flags,
  );
}

async function prepareServiceScale(
  sources: RequestDependencies,
  name: string,
  service: string,
  count: number | 'all',
  flags: RollFlags,
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const wanted = editCommittedSpec(zoneState, service, flags, (spec) => scaled(service, spec, count));
  return prepareServiceChange(
    sources,
    await withRunningServices(sources, zoneState, [service]),
    wanted,
    flags,
  );
}

function scaled(service: string, spec: ServiceSpec, count: number | 'all'): ServiceSpec {
  assertHasDeployment(service, spec, 'scaling');
  const autoscaler = autoscalerOf(spec.from);
  if (autoscaler)
    throw new ClientError(
      'refused',
      `Cannot scale "${service}": ${autoscaler.kind} "${autoscaler.name}" does`,
      { expectation: 'a change of its minReplicas in the manifests' },
    );
  if (spec.from?.application && count !== 'all')
    return {
      ...spec,
      num_instances: Math.min(MAX_INSTANCES, count || 1),
      from: { ...spec.from, replicas: count },
    };
  const { num_instances } = parse(
    serviceSchema.pick({ num_instances: true }),
    { num_instances: count },
    'the number of instances',
  );
  // `min_available` cannot exceed the number of instances.
  const maxInstances = Number(num_instances) || Infinity;
  return {
    ...spec,
    num_instances,
    ...(typeof spec.min_available === 'number'
      ? { min_available: Math.min(spec.min_available, maxInstances) }
      : {}),
  };
}

/**
 * Plans a rollback of a service to an earlier revision. After an unfinished roll, the default is the committed version.
 *
 * @throws {ClientError} if the revision does not exist
 */
async function prepareServiceRollback(
  sources: RequestDependencies,
  name: string,
  serviceOrApplication: string,
  { to, ...flags }: RollFlags & { readonly to?: number },
): Request {
  const zoneState = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { service, revisions } = await readRevisionsToRollBack(
    sources.context,
    zoneState,
    serviceOrApplication,
  );
  const state = await withRunningServices(sources, zoneState, [service]);
  const committed = to === undefined ? specBeforeUnfinishedRoll(state.ground, service, flags) : undefined;
  const revision = committed ? undefined : selectRollbackRevision(revisions, zoneState, service, to);
  const spec = (committed ?? revision?.spec) as ServiceSpec;
  const together = spec.from
    ? await othersAtRevision(sources.context, zoneState, service, revision)
    : undefined;
  const request = await prepareServiceChange(
    sources,
    state,
    { service, spec, ...defined({ together }) },
    flags,
  );
  // A queued rollback must not pass the rolls that it is meant to follow.
  return request.input.queued ? request : { ...request, input: { ...request.input, urgent: true } };
}

function specBeforeUnfinishedRoll(
  zoneState: ZoneState,
  service: string,
  { queue, supersede }: RollFlags,
): ServiceSpec | undefined {
  const recorded = zoneState.recorded[service];
  if (recorded === undefined || recorded.committed === null || !hasUnfinishedRoll(recorded)) return undefined;
  const { spec } = committedVersionOf(recorded);
  // An open restart changes no spec, so a rollback that follows it targets the previous revision.
  return (queue || supersede) && isEqualJson(spec, recorded.spec) ? undefined : spec;
}
