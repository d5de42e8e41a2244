/** Shared by `service roll`, `restart`, `scale` and `rollback`: plans the change of one service to a given spec. */
import {
  serviceChangeText,
  queuedChangeHash,
  specHash,
  type DesiredService,
  type ServiceChange,
} from '../../domain/plans/service/change.ts';
import { displayedSpecDifferences } from '../../domain/services/spec/difference.ts';
import {
  routingClaimsByService,
  assertNamesAndPortsFree,
} from '../../domain/plans/service/name-conflicts.ts';
import { committedSpecOf, type ZoneState } from '../../domain/services/state/zone-state.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import { serviceSpecWarnings, serviceContainersOf } from '../../domain/services/kubernetes/shape.ts';
import { withSecretVersions } from '../secrets/with-versions.ts';
import type { OperationRequest } from '../request.ts';
import type { OperationResult } from '../../domain/operations.ts';
import { parseRollFlags, type RollFlags } from './roll-options.ts';
import type { PlanningState } from './running-services.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { RequestDependencies } from '../sources.ts';
import { compareWithZone, withLivePlans, type WithLivePlans } from '../applications/live-plan.ts';
import type { ServiceReleasePlan } from '../../domain/plans/application/plan.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { PendingBundles } from '../applications/bundles.ts';
import { computePlan } from '../compute-plan.ts';
import { unservedLines } from '../../domain/applications/unserved.ts';
import { checkResultLines, type PlannedCheck } from '../../domain/services/health/check-results.ts';
import { rollChecksOf } from '../../domain/plans/service/roll.ts';

type Request = OperationRequest<'RollingServiceUpdate'>;

export interface WantedChange extends Pick<DesiredService, 'service' | 'spec' | 'restart' | 'together'> {
  /** The same change, made to the spec of the roll that is open. It counts only for a change that queues behind it. */
  readonly afterOpenRoll?: ServiceSpec | undefined;
  readonly bundles?: PendingBundles | undefined;
}

/** Plans a roll of one service to a spec. The spec is not revalidated: an older release might have stored it. */
export async function prepareServiceChange(
  sources: RequestDependencies,
  { ground: zoneState, running }: PlanningState,
  { afterOpenRoll, bundles, ...wanted }: WantedChange,
  flags: RollFlags,
): Promise<Request> {
  const { context } = sources;
  const { zone, domain, environment, recorded } = zoneState;
  const { service } = wanted;
  const options = parseRollFlags(flags);
  const versioned = (spec: ServiceSpec): Promise<ServiceSpec> =>
    withVersions(sources, zoneState, service, spec);
  const desired = { ...wanted, options, spec: await versioned(wanted.spec) };
  const notes = serviceSpecWarnings(service, desired.spec);
  const isQueued = flags.queue === true || flags.supersede === true;
  const input = { environment, zone, bucket: context.store.bucket, ...desired };
  const planned = await computePlan(
    context,
    'RollingServiceUpdate',
    { ...input, running: running[service] },
    { ground: async () => zoneState },
  );
  const { lines, hash, plan, checks, applications } =
    'releases' in planned
      ? await describeRelease(sources, zoneState, planned, { service, bundles, isQueued })
      : describeNumberedChange(zoneState, planned);
  const request: Request = {
    type: 'RollingServiceUpdate',
    id: `roll-${zone}-${service}`,
    question: `Change ${service} of ${domain}?`,
    plan: [lines[0], ...notes.map((line) => `note: ${line}`), ...lines.slice(1)].join('\n'),
    document: { plan, notes, checks, hash },
    hash,
    input: { ...input, ...(applications && { applications }) },
    done: (result) =>
      [
        ...checkResultLines(result.checks),
        rolledText(result),
        ...(result.warnings ?? []),
        ...unservedLines(result.unserved),
      ].join('\n'),
  };
  if (!isQueued) return request;
  const base = recorded[service]?.spec;
  const next = afterOpenRoll && (await versioned(afterOpenRoll));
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

interface PlannedChange {
  /** The plan's text, and then any notes. */
  readonly lines: readonly string[];
  readonly hash: string;
  readonly plan: ServiceChange | WithLivePlans<ServiceReleasePlan>;
  readonly checks: readonly PlannedCheck[];
  readonly applications?: string[] | undefined;
}

function describeNumberedChange(ground: ZoneState, plan: ServiceChange): PlannedChange {
  const { zone, recorded } = ground;
  const { service } = plan;
  assertNamesAndPortsFree(zone, { [service]: plan.definition }, routingClaimsByService(recorded));
  const lines = [serviceChangeText(plan, committedSpecOf(ground, service))];
  const applications = 'next' in plan && plan.replaces ? [plan.replaces.application] : undefined;
  const checks = 'next' in plan ? rollChecksOf(plan).listed : [];
  return { lines, checks, hash: plan.hash, plan, applications };
}

/** @throws {ZonewrightError} `Conflict` if the Deployment already matches its spec */
async function describeRelease(
  sources: RequestDependencies,
  zoneState: ZoneState,
  planned: ServiceReleasePlan,
  { service, bundles, isQueued }: Pick<WantedChange, 'service' | 'bundles'> & { readonly isQueued: boolean },
): Promise<PlannedChange> {
  const { zone, recorded } = zoneState;
  const claims = planned.releases.flatMap(({ services }) =>
    services.map((one) => [one.service, one.definition] as const),
  );
  assertNamesAndPortsFree(zone, Object.fromEntries(claims), routingClaimsByService(recorded));
  const compared = await compareWithZone(sources, planned, bundles);
  const { lines, hash, hasChanges, checks, applications } = compared;
  const version = recorded[service]?.version;
  if (!hasChanges && !isQueued)
    throw new ZonewrightError(
      'Conflict',
      `Cannot change "${service}" of ${zone}: version ${version} is already running`,
      {
        details: { zone, service, version, isUnchanged: true },
      },
    );
  return {
    lines: [lines.join('\n')],
    hash,
    checks,
    applications,
    plan: withLivePlans(planned, compared),
  };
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
