import {
  applyText,
  changedBy,
  changesAnything,
  outlineOf,
  planApply,
} from '../../domain/services/plan/apply.ts';
import { withAws } from '../../connections/aws.ts';
import { withRegistrations } from '../../domain/services/state/registrations.ts';
import { servicesText, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import type { ZoneState } from '../../domain/services/plan/zone-state.ts';
import { mustKnow, readZoneState } from '../services/zone-state.ts';
import { sendServices } from '../services/send-services.ts';
import { readServices } from '../services/read-services.ts';
import { withSecretVersions } from '../secrets/with-versions.ts';
import { refuseServiceCredentials } from '../credentials-in-files.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import { rollOptionsOf, type RollFlags } from './roll-options.ts';
import type { Sources } from './sources.ts';
import { withOldApplyFields } from '../terminal/deprecated-fields.ts';

export interface ApplyOptions extends RollFlags {
  /** The only active zone without it. */
  readonly zone?: string;
  /** Also stops services that the file does not name. */
  readonly prune?: boolean;
  /** Names of the services that it is about; all without it. */
  readonly only?: string[];
}

/** @throws {InvalidInput} naming what is wrong in the file, before anybody is asked anything */
export async function prepareApplyServices(
  sources: Sources,
  file: string,
  wish: ApplyOptions,
): Promise<OperationRequest<'ApplyServices'>> {
  const services = await readServices(file);
  const ground = await readZoneState(sources.context, wish.zone, 'ApplyServices');
  refuseServiceCredentials(services, ground.recorded, file, sources.progress);
  const known = { ...ground.recorded, ...services };
  for (const service of wish.only ?? []) mustKnow(known, service, `${ground.zone} or "${file}"`);
  const given = await withSecretVersions(sources.context, withRegistrations(ground, services), file);
  const { zone, domain } = ground;
  const named = { id: `services-${zone}`, question: `Change services of ${domain}?` };
  return requestApply(sources, ground, given, wish, named);
}

/** Takes a service out of its zone. @throws {ClientError} when the zone has no such service */
export async function prepareServiceRemoval(
  sources: Sources,
  name: string,
  service: string,
  wish: RollFlags,
): Promise<OperationRequest<'ApplyServices'>> {
  const ground = await readZoneState(sources.context, name, 'ApplyServices');
  mustKnow(ground.recorded, service, ground.zone);
  const { zone, domain } = ground;
  const named = { id: `remove-${zone}-${service}`, question: `Remove ${service} from ${domain}?` };
  return requestApply(sources, ground, {}, { ...wish, prune: true, only: [service] }, named);
}

function requestApply(
  { context }: Sources,
  ground: ZoneState,
  services: ServicesSpec,
  { prune = false, only, ...wish }: ApplyOptions,
  named: { readonly id: string; readonly question: string },
): OperationRequest<'ApplyServices'> {
  const options = rollOptionsOf(wish);
  const { zone, environment } = ground;
  const { bucket } = context.store;
  const plan = planApply({ ground, services, running: ground.recorded, options, prune, only });
  const gone = plan.gone.map(({ service }) => service);
  const left = prune ? [] : gone;
  const changes = changedBy(outlineOf(plan), prune);
  const nothing = {
    zone,
    unchanged: plan.unchanged,
    left,
    rolled: [],
    stopped: [],
    adjusted: [],
    removed: [],
  };
  return operationRequest({
    type: 'ApplyServices',
    ...named,
    plan: applyText(plan, ground),
    document: { plan: withOldApplyFields(plan), hash: plan.hash },
    hash: plan.hash,
    already: changesAnything(plan) ? undefined : nothing,
    input: {
      environment,
      zone,
      bucket,
      services: servicesText(services).digest,
      prune,
      only,
      options,
      ...(changes.length > 0 ? { changes } : {}),
    },
    provide: () => withAws(context, (aws) => sendServices(aws, bucket, services)),
    done: appliedText,
  });
}

const appliedText = ({
  rolled,
  stopped,
  adjusted,
  unchanged,
  removed,
  left,
}: ResultOf<'ApplyServices'>): string =>
  [
    ...rolled.map((instances) => `${instances} serve`),
    ...stopped.map((instances) => `${instances} stopped`),
    ...adjusted.map((service) => `${service} is as the file says`),
    ...removed.map((service) => `${service} is gone`),
    ...(unchanged.length > 0 ? [`as they were: ${unchanged.join(', ')}`] : []),
    ...left.map((service) => `${service} runs, and the file does not name it; --prune stops it`),
  ].join('\n');
