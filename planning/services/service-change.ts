/** Shared by `service roll`, `restart`, `scale` and `rollback`: plans the change of one service to a given spec. */
import { rewordForDisplay } from '../../domain/compat/display-text.ts';
import {
  buildChangeRequest,
  serviceChangeText,
  planServiceChangeOrThrow,
  queuedChangeHash,
  type DesiredService,
} from '../../domain/services/plan/change.ts';
import { displayedSpecDifferences } from '../../domain/services/plan/difference.ts';
import {
  routingClaimsByService,
  assertNamesAndPortsFree,
} from '../../domain/services/plan/name-conflicts.ts';
import type { ZoneState } from '../../domain/services/plan/zone-state.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import { serviceSpecWarnings, serviceContainersOf } from '../../domain/services/kubernetes/shape.ts';
import { withSecretVersions } from '../secrets/with-versions.ts';
import type { OperationRequest, OperationResult } from '../request.ts';
import { parseRollFlags, type RollFlags } from './roll-options.ts';
import type { RequestDependencies } from '../sources.ts';
import { withDeprecatedServiceChangeFields } from '../compat/json-fields.ts';
import { olderBorderNotes } from '../../domain/services/plan/border-support.ts';
import { checkManifestsInZone } from './manifests/zone-checks.ts';

type Request = OperationRequest<'RollingServiceUpdate'>;

/** Plans a roll of one service to a spec. The spec is not revalidated: an older release might have stored it. */
export async function prepareServiceChange(
  sources: RequestDependencies,
  zoneState: ZoneState,
  wanted: Omit<DesiredService, 'options'>,
  flags: RollFlags,
): Promise<Request> {
  const { context } = sources;
  const { zone, domain, environment, recorded } = zoneState;
  const { service } = wanted;
  const options = parseRollFlags(flags);
  const services = withOAuth2ClientVersions(zoneState, { [service]: wanted.spec });
  const versioned = await withSecretVersions(context, services, `service "${service}"`);
  const desired = { ...wanted, options, spec: versioned[service] ?? wanted.spec };
  const plan = planServiceChangeOrThrow(buildChangeRequest(zoneState, desired, recorded[service]));
  assertNamesAndPortsFree(zone, { [service]: plan.definition }, routingClaimsByService(recorded));
  const notes = serviceSpecWarnings(service, desired.spec);
  const request: Request = {
    type: 'RollingServiceUpdate',
    id: `roll-${zone}-${service}`,
    question: `Change ${service} of ${domain}?`,
    plan: [
      serviceChangeText(plan, recorded[service]?.spec),
      ...notes.map((line) => `note: ${rewordForDisplay(line)}`),
      ...(await checkManifestsInZone(sources, zone, [plan])),
      ...('next' in plan ? olderBorderNotes(zoneState) : []),
    ].join('\n'),
    document: { plan: withDeprecatedServiceChangeFields(plan), notes, hash: plan.hash },
    hash: plan.hash,
    input: { environment, zone, bucket: context.store.bucket, ...desired },
    done: rolledText,
  };
  return flags.queue || flags.supersede
    ? queueBehindRunningRoll(sources, zoneState, request, desired, flags)
    : request;
}

/** Queues the request behind the service's running roll. Returns it unchanged if no roll is running. */
async function queueBehindRunningRoll(
  { temporal, workflowId }: RequestDependencies,
  { zone, recorded }: ZoneState,
  request: Request,
  desired: DesiredService,
  { supersede = false }: RollFlags,
): Promise<Request> {
  const { findRunningRoll } = await import('./concurrent-roll.ts');
  const first = await findRunningRoll(await temporal(), request.id, workflowId);
  if (first === undefined) return request;
  const { service, spec } = desired;
  const hash = queuedChangeHash(zone, desired);
  const images =
    serviceContainersOf(spec)
      .map(({ image }) => image)
      .join(', ') || 'its unit';
  return {
    ...request,
    id: first.next,
    hash,
    input: { ...request.input, queued: true },
    plan: [
      `${service}: ${spec.num_instances} instances of ${images}, once ${first.id} ${supersede ? 'is rolled back' : 'has ended'}`,
      ...displayedSpecDifferences(recorded[service]?.spec, spec).map((line) => `  ${line}`),
      'the instances to start and stop are determined when this roll begins',
    ].join('\n'),
    document: { wish: desired, after: first.id, supersede, hash },
    ...(supersede && { supersedes: first }),
  };
}

const rolledText = ({ instances, stopped, cut }: OperationResult<'RollingServiceUpdate'>): string =>
  `${instances} serving; ${stopped === '' ? 'no instance had to stop' : `${stopped} stopped`}${cut.length > 0 ? `; the drain timed out and cut open connections on ${cut.join(', ')}` : ''}`;
