/** Shared by `service roll`, `restart`, `scale` and `rollback`: plans the change of one service to a given spec. */
import { rewordForDisplay } from '../../domain/compat/display-text.ts';
import {
  buildChangeRequest,
  serviceChangeText,
  planServiceChangeOrThrow,
  queuedChangeHash,
  specHash,
  type DesiredService,
} from '../../domain/services/plan/change.ts';
import { displayedSpecDifferences } from '../../domain/services/plan/difference.ts';
import {
  routingClaimsByService,
  assertNamesAndPortsFree,
} from '../../domain/services/plan/name-conflicts.ts';
import { committedSpecOf, type ZoneState } from '../../domain/services/plan/zone-state.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import { serviceSpecWarnings, serviceContainersOf } from '../../domain/services/kubernetes/shape.ts';
import { withSecretVersions } from '../secrets/with-versions.ts';
import type { OperationRequest, OperationResult } from '../request.ts';
import { parseRollFlags, type RollFlags } from './roll-options.ts';
import type { PlanningState } from './running-services.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { RequestDependencies } from '../sources.ts';
import { withDeprecatedServiceChangeFields } from '../compat/json-fields.ts';
import { olderBorderNotes } from '../../domain/services/plan/border-support.ts';
import { checkManifestsInZone } from './manifests/zone-checks.ts';

type Request = OperationRequest<'RollingServiceUpdate'>;

export interface WantedChange extends Pick<DesiredService, 'service' | 'spec' | 'restart'> {
  /** The same change, made to the spec of the roll that is open. It counts only for a change that queues behind it. */
  readonly afterOpenRoll?: ServiceSpec | undefined;
}

/** Plans a roll of one service to a spec. The spec is not revalidated: an older release might have stored it. */
export async function prepareServiceChange(
  sources: RequestDependencies,
  { ground: zoneState, running }: PlanningState,
  { afterOpenRoll, ...wanted }: WantedChange,
  flags: RollFlags,
): Promise<Request> {
  const { context } = sources;
  const { zone, domain, environment, recorded } = zoneState;
  const { service } = wanted;
  const options = parseRollFlags(flags);
  const versioned = (spec: ServiceSpec): Promise<ServiceSpec> =>
    withVersions(sources, zoneState, service, spec);
  const desired = { ...wanted, options, spec: await versioned(wanted.spec) };
  const plan = planServiceChangeOrThrow(buildChangeRequest(zoneState, desired, running[service]));
  assertNamesAndPortsFree(zone, { [service]: plan.definition }, routingClaimsByService(recorded));
  const notes = serviceSpecWarnings(service, desired.spec);
  const request: Request = {
    type: 'RollingServiceUpdate',
    id: `roll-${zone}-${service}`,
    question: `Change ${service} of ${domain}?`,
    plan: [
      serviceChangeText(plan, committedSpecOf(zoneState, service)),
      ...notes.map((line) => `note: ${rewordForDisplay(line)}`),
      ...(await checkManifestsInZone(sources, zone, [plan])),
      ...('next' in plan ? olderBorderNotes(zoneState) : []),
    ].join('\n'),
    document: { plan: withDeprecatedServiceChangeFields(plan), notes, hash: plan.hash },
    hash: plan.hash,
    input: { environment, zone, bucket: context.store.bucket, ...desired },
    done: rolledText,
  };
  if (!flags.queue && !flags.supersede) return request;
  const [base, next] = [recorded[service]?.spec, afterOpenRoll && (await versioned(afterOpenRoll))];
  const ifCommitted =
    base && next && !isEqualJson(next, desired.spec) ? { base: specHash(base), spec: next } : undefined;
  return queueBehindRunningRoll(
    sources,
    zoneState,
    request,
    { ...desired, ...(ifCommitted && { ifCommitted }) },
    flags,
  );
}

/** Sets the versions of a spec's secrets and OAuth 2.0 clients. */
async function withVersions(
  { context }: RequestDependencies,
  zoneState: ZoneState,
  service: string,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  const services = withOAuth2ClientVersions(zoneState, { [service]: spec });
  return (await withSecretVersions(context, services, `service "${service}"`))[service] ?? spec;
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
  const { service, spec, ifCommitted } = desired;
  const hash = queuedChangeHash(zone, desired);
  const lines = (wanted: ServiceSpec, when: string): string[] => [
    `${service}: ${wanted.num_instances} instances of ${imagesOf(wanted)}, ${when}`,
    ...displayedSpecDifferences(committedSpecOf({ recorded }, service), wanted).map((line) => `  ${line}`),
  ];
  return {
    ...request,
    id: first.next,
    hash,
    input: { ...request.input, ...desired, queued: true },
    plan: [
      ...(ifCommitted
        ? [
            ...lines(ifCommitted.spec, `once ${first.id} has committed`),
            ...lines(spec, 'if it does not commit'),
          ]
        : lines(spec, `once ${first.id} ${supersede ? 'is rolled back' : 'has ended'}`)),
      'the instances to start and stop are determined when this roll begins',
    ].join('\n'),
    document: { wish: desired, after: first.id, supersede, hash },
    ...(supersede && { supersedes: first }),
  };
}

const imagesOf = (spec: ServiceSpec): string =>
  serviceContainersOf(spec)
    .map(({ image }) => image)
    .join(', ') || 'its unit';

const rolledText = ({ instances, stopped, cut }: OperationResult<'RollingServiceUpdate'>): string =>
  `${instances} serving; ${stopped === '' ? 'no instance had to stop' : `${stopped} stopped`}${cut.length > 0 ? `; the drain timed out and cut open connections on ${cut.join(', ')}` : ''}`;
