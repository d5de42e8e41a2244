import { ClientError, EXIT } from '../../connections/errors.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { endpointsIn } from '../../domain/services/spec/endpoints.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { parse } from '../../domain/input/parse.ts';
import { mustKnow, readZoneState } from '../services/zone-state.ts';
import { readServices, withImages } from '../services/read-services.ts';
import { readRevisions, revisionBefore } from '../services/revisions.ts';
import { refuseServiceCredentials } from '../credentials-in-files.ts';
import type { OperationRequest } from './request.ts';
import type { RollFlags } from './roll-options.ts';
import { requestChange } from './service-change.ts';
import type { Sources } from './sources.ts';

export interface RollingUpdateOptions extends RollFlags {
  /** Takes the service as this file has it; as it runs without one. */
  readonly file?: string;
  /** Each `<image>`, or `<container>=<image>`. */
  readonly image?: readonly string[];
}

type Request = Promise<OperationRequest<'RollingServiceUpdate'>>;

/** @throws {ClientError} when the zone has no such service, or nothing says to what it is rolled */
export async function prepareRollingUpdate(
  sources: Sources,
  name: string,
  service: string,
  wish: RollingUpdateOptions,
): Request {
  // What is wrong in the file is said first, whoever can be reached.
  const file = await servicesOfFile(service, wish);
  const ground = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const recorded = mustKnow(ground.recorded, service, ground.zone);
  refuseServiceCredentials(file ?? {}, ground.recorded, wish.file ?? '', sources.progress);
  const given = file && endpointsIn(ground, file)[service];
  const spec = withImages(service, given ?? recorded.spec, wish.image ?? []);
  return requestChange(sources, ground, { service, spec }, wish);
}

/** New instances of the same specification. @throws {ClientError} when the zone has no such service */
export async function prepareRestart(
  sources: Sources,
  name: string,
  service: string,
  wish: RollFlags,
): Request {
  const ground = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { spec } = mustKnow(ground.recorded, service, ground.zone);
  return requestChange(sources, ground, { service, spec, restart: true }, wish);
}

/**
 * Another number of the same instances.
 *
 * @param count as a person writes it: `all` or a number
 * @throws {InvalidInput} when it is neither
 */
export async function prepareScale(
  sources: Sources,
  name: string,
  service: string,
  count: string,
  wish: RollFlags,
): Request {
  const ground = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const { spec } = mustKnow(ground.recorded, service, ground.zone);
  const { num_instances } = parse(
    serviceSchema.pick({ num_instances: true }),
    { num_instances: /^\d+$/.test(count) ? Number(count) : count },
    'the number of instances',
  );
  // Evictions cannot leave more than there are.
  const most = Number(num_instances) || Infinity;
  const scaled = {
    ...spec,
    num_instances,
    ...(typeof spec.min_available === 'number' ? { min_available: Math.min(spec.min_available, most) } : {}),
  };
  return requestChange(sources, ground, { service, spec: scaled }, wish);
}

/** @throws {ClientError} when there is no such revision */
export async function prepareRollback(
  sources: Sources,
  name: string,
  service: string,
  { to, ...wish }: RollFlags & { readonly to?: number },
): Request {
  const ground = await readZoneState(sources.context, name, 'RollingServiceUpdate');
  const revisions = await readRevisions(sources.context, ground, service);
  const { spec } = revisionBefore(revisions, ground, service, to);
  return requestChange(sources, ground, { service, spec }, wish);
}

/** The service as a file has it; absent without one. */
async function servicesOfFile(
  service: string,
  { file, image }: RollingUpdateOptions,
): Promise<ServicesSpec | undefined> {
  if (file !== undefined) return { [service]: mustKnow(await readServices(file), service, `"${file}"`) };
  if (image !== undefined) return undefined;
  throw new ClientError(EXIT.usage, `Cannot roll "${service}": nothing says to what`, {
    expectation: '--image or --file; "service restart" replaces instances by the same',
  });
}
