import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import {
  formatServicesApplyPlan,
  changedServices,
  hasChangesToApply,
} from '../../domain/plans/service/apply.ts';
import { withAws } from '../../connections/aws.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import { serializeServicesSpec, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { defined, invalidKey, refuseTogether, requireDocument } from '../input/short-input.ts';
import { requireService, readZoneState } from '../zones/zone-state.ts';
import { uploadServicesSpec } from '../services/send-services.ts';
import { withSecretVersions } from '../secrets/with-versions.ts';
import { assertNoUrlCredentialsInServices } from '../input/credentials-in-files.ts';
import { documentName, type UserDocument } from '../input/yaml-file.ts';
import type { OperationRequest } from '../request.ts';
import { parseRollFlags, type RollFlags, rollFlagsOf } from '../services/roll-options.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import type { PendingBundles } from '../applications/bundles.ts';
import { withRunningServices } from '../services/running-services.ts';
import { readFileInZone, type FileInZone } from '../services/applications-in-zone.ts';
import { compareWithZone, withLivePlans } from '../applications/live-plan.ts';
import { applicationOf } from '../../domain/services/spec/deployment.ts';
import { deletionsOf } from '../../domain/plans/service/queued-apply.ts';
import { servicesNamed, type ZoneState } from '../../domain/services/state/zone-state.ts';
import { refuseChartOptions, type ChartOptions } from '../charts/options.ts';
import { computePlan } from '../compute-plan.ts';
import { serviceUrls } from '../../domain/services/state/urls.ts';
import { rollChecksOf, routingDefinitionWithFqdns } from '../../domain/plans/service/roll.ts';
import { resolveEndpoints } from '../../domain/services/spec/endpoints.ts';
import { isStatefulSetService } from '../../domain/store/migrations/stateful-set-services.ts';
import { concurrentApplyId, queuedId } from '../../domain/operations/service-ids.ts';
import { checkResultLines } from '../../domain/services/health/check-results.ts';
import { unservedField, unservedLines } from '../../domain/applications/unserved.ts';
import type { LivePlan } from '../../domain/applications/release.ts';
import { recordedServicesOf, removedServicesOf } from '../../domain/plans/application/plan.ts';

interface ApplyServicesOptions extends RollFlags {
  readonly chart?: ChartOptions;
  /** The zone to apply the services to. Default: the only active zone. */
  readonly zone?: string;
  readonly namespace?: string;
  readonly application?: string;
  /** Also stop services that are not in the file. */
  readonly prune?: boolean;
  /** Names of the services to apply. Default: all. */
  readonly only?: string[];
}

/** `service apply`, or `service rm`. */
export async function prepare(
  sources: RequestDependencies,
  input: ParsedShortInput<'ApplyServices'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'ApplyServices'>> {
  const { zone, only, prune, remove, namespace, application } = input;
  const flags = { ...rollFlagsOf(input, what), ...defined({ queue: input.queue }) };
  if (remove === undefined) {
    if (input.all) throw invalidKey(what, 'all', input.all, 'no value without "remove"');
    const file = requireDocument(input, 'services', what);
    return prepareApplyServices(sources, file, {
      ...flags,
      chart: input,
      ...defined({ zone, only, prune, namespace, application }),
    });
  }
  for (const other of ['file', 'services', 'only', 'prune', 'application'] as const)
    refuseTogether(input, ['remove', other], what);
  refuseChartOptions(input, '"remove"');
  if (zone === undefined) throw invalidKey(what, 'zone', zone, 'the zone to remove the service from');
  return prepareServiceRemoval(sources, zone, remove, { ...flags, all: input.all });
}

/**
 * Plans applying a services file to a zone.
 *
 * @throws {InvalidInput} if the file is invalid; it is validated before AWS or Temporal is contacted
 */
async function prepareApplyServices(
  sources: RequestDependencies,
  servicesFile: UserDocument,
  { chart, ...flags }: ApplyServicesOptions,
): Promise<OperationRequest<'ApplyServices'>> {
  const read = await readFileInZone(sources, servicesFile, 'ApplyServices', { ...chart, ...flags });
  const { zoneState, services, bundles, concerns } = read;
  const file = documentName(servicesFile);
  assertNoUrlCredentialsInServices(services, zoneState.recorded, file, sources.progress);
  assertSelectable(flags.only ?? [], read, file);
  const versioned = await withSecretVersions(
    sources.context,
    withOAuth2ClientVersions(zoneState, services),
    file,
  );
  const { zone, domain } = zoneState;
  const application = concerns && applicationOf(Object.values(services)[0]);
  const naming =
    application === undefined
      ? { id: `services-${zone}`, question: `Change services of ${domain}?` }
      : { id: `services-${zone}-${application}`, question: `Release ${application} to ${domain}?` };
  const only = flags.only ?? (concerns && [...concerns]);
  const request = await requestApply(
    sources,
    zoneState,
    versioned,
    { ...flags, ...defined({ only, chart }) },
    naming,
    bundles,
  );
  const notes = flags.prune && !flags.only && only ? unprunedServicesNotes(zoneState, only) : [];
  return { ...request, plan: [...notes, request.plan].join('\n') };
}

/** With Kubernetes manifests, `--only` cannot name the services of another application. */
function assertSelectable(
  only: readonly string[],
  { zoneState, services, concerns }: FileInZone,
  file: string,
): void {
  const recorded = Object.entries(zoneState.recorded).filter(
    ([service, { spec }]) => applicationOf(spec) === undefined || (concerns?.includes(service) ?? true),
  );
  const known = { ...Object.fromEntries(recorded), ...services };
  for (const service of only)
    requireService(known, service, concerns ? `"${file}"` : `${zoneState.zone} or "${file}"`);
}

/** A service that runs as StatefulSets belongs to no application, so no manifests can tell that they have dropped it. */
function unprunedServicesNotes({ zone, recorded }: ZoneState, concerned: readonly string[]): string[] {
  const others = Object.keys(recorded).filter(
    (service) => isStatefulSetService(recorded[service]?.spec) && !concerned.includes(service),
  );
  if (others.length === 0) return [];
  return [
    `note: --prune does not stop ${others.join(', ')}, which may come from other manifests; "zonewright service rm ${zone} SERVICE" stops a service`,
  ];
}

/** Plans the removal of a service from a zone. @throws {ClientError} if the zone has no such service */
async function prepareServiceRemoval(
  sources: RequestDependencies,
  name: string,
  service: string,
  { all, ...flags }: RollFlags & { readonly all?: boolean | undefined },
): Promise<OperationRequest<'ApplyServices'>> {
  const zoneState = await readZoneState(sources.context, name, 'ApplyServices');
  const { zone, domain, recorded } = zoneState;
  const named = servicesNamed(zoneState, service);
  requireService(recorded, named[0], zone);
  const application = applicationOf(recorded[named[0]]?.spec);
  const others = Object.keys(recorded).filter(
    (one) => application && applicationOf(recorded[one]?.spec) === application && !named.includes(one),
  );
  const only = all ? [...named, ...others] : [...named];
  const naming = { id: `remove-${zone}-${service}`, question: `Remove ${only.join(', ')} from ${domain}?` };
  const request = await requestApply(sources, zoneState, {}, { ...flags, prune: true, only }, naming);
  if (all || others.length === 0) return request;
  const note = `application "${application}" keeps ${others.join(', ')}; add --all to remove the whole application`;
  return { ...request, plan: `${request.plan}\n${note}` };
}

async function requestApply(
  sources: RequestDependencies,
  zoneState: ZoneState,
  services: ServicesSpec,
  { prune = false, only, chart = {}, ...flags }: ApplyServicesOptions,
  naming: { readonly id: string; readonly question: string },
  bundles?: PendingBundles,
): Promise<OperationRequest<'ApplyServices'>> {
  const { context } = sources;
  const options = parseRollFlags(flags);
  const { zone, environment } = zoneState;
  const { bucket } = context.store;
  const { digest } = serializeServicesSpec(services);
  const input = { environment, zone, bucket, services: digest, prune, only, options };
  const names = only ?? Object.keys({ ...zoneState.recorded, ...services });
  const { ground, running } = await withRunningServices(sources, zoneState, names);
  const known = { ground: async () => ground, services: async () => services };
  const { outline, ...plan } = await computePlan(context, 'ApplyServices', { ...input, running }, known);
  const compared = await compareWithZone(sources, plan, bundles);
  const { hash } = compared;
  const releases = plan.releases ?? [];
  const lives = compared.releases.flatMap(({ live }) => live ?? []);
  const locked = new Set([
    ...(compared.applications ?? []),
    ...plan.rolls.flatMap(({ replaces }) => replaces?.application ?? []),
  ]);
  const gone = [...plan.gone.map(({ service }) => service), ...releases.flatMap(removedServicesOf)];
  const released = releases.flatMap(recordedServicesOf).map(({ service }) => service);
  // A service that becomes a Deployment does not belong to the application's lock yet.
  const converted = released.filter(
    (service) => zoneState.recorded[service] && !applicationOf(zoneState.recorded[service].spec),
  );
  const changes = [...changedServices(outline, prune), ...converted];
  const noChangeResult = {
    zone,
    unchanged: [...plan.unchanged, ...released],
    left: prune ? [] : [...gone, ...(plan.left ?? [])],
    rolled: [],
    stopped: [],
    adjusted: [],
    removed: [],
    ...unservedField(lives),
  };
  const request = withOtherIds({
    type: 'ApplyServices',
    ...naming,
    plan: formatServicesApplyPlan(plan, zoneState, compared),
    destroys: deletionsOf(prune ? gone : [], lives),
    document: {
      plan: withLivePlans(plan, compared),
      checks: [...plan.rolls.flatMap((one) => rollChecksOf(one).listed), ...compared.checks],
      hash,
    },
    hash,
    already: hasChangesToApply(plan) || compared.hasChanges ? undefined : noChangeResult,
    input: {
      ...input,
      ...(changes.length > 0 ? { changes } : {}),
      ...(locked.size > 0 && { applications: [...locked] }),
    },
    provide: async () => {
      await bundles?.upload(zone);
      await withAws(context, (aws) => uploadServicesSpec(aws, bucket, services));
    },
    done: (result) =>
      [
        appliedText(result),
        ...addressLines(zoneState, services, only),
        ...ingressLines(lives),
        ...unservedLines(lives.flatMap(({ unserved = [] }) => unserved)),
      ].join('\n'),
  });
  // A plan that has not been compared with the cluster shows no deletions, and must not become applicable by queuing.
  if (!flags.queue || lives.length < releases.length) return request;
  const { queueApply, assertChartCanWait } = await import('../services/queued-apply.ts');
  const queued = await queueApply(sources, request, plan.unchanged);
  if (queued !== request && bundles?.holdsChart) assertChartCanWait(lives, chart);
  return withOtherIds(queued);
}

/** All services files of a zone have the same standard id, so their other ids name a service. */
function withOtherIds(request: OperationRequest<'ApplyServices'>): OperationRequest<'ApplyServices'> {
  const { zone, changes = [], applications = [] } = request.input;
  const [name] = [...changes, ...applications].toSorted();
  if (request.id !== `services-${zone}` || name === undefined)
    return { ...request, otherIds: [queuedId(request.id)] };
  const id = concurrentApplyId(zone, name);
  return { ...request, otherIds: [id, queuedId(id)] };
}

const ingressLines = (lives: readonly LivePlan[]): string[] =>
  lives
    .flatMap(({ deployments }) => deployments)
    .flatMap(({ service, ingress }) => (ingress ? `${service} is at ${ingress.routes.join(', ')}` : []));

/** Without a public domain, the user cannot tell a service's URL from its name. */
function addressLines(
  zoneState: ZoneState,
  services: ServicesSpec,
  only: readonly string[] | undefined,
): string[] {
  if (zoneState.borderAddress === undefined) return [];
  return Object.entries(resolveEndpoints(zoneState, services))
    .filter(([service]) => only?.includes(service) ?? true)
    .flatMap(([service, spec]) =>
      serviceUrls(service, routingDefinitionWithFqdns(service, spec, zoneState.domain), zoneState).map(
        (url) => `${service} is at ${url}`,
      ),
    );
}

const appliedText = ({
  rolled,
  stopped,
  adjusted,
  unchanged,
  removed,
  left,
  checks,
  omittedChecks,
  warnings = [],
}: OperationResult<'ApplyServices'>): string =>
  [
    ...checkResultLines(checks),
    ...(omittedChecks ? [`${omittedChecks} further checks ended as their plan lists them`] : []),
    ...rolled.map((instances) => `${instances} serving`),
    ...stopped.map((instances) => `${instances} stopped`),
    ...adjusted.map((service) => `${service} now matches the file`),
    ...removed.map((service) => `${service} removed`),
    ...(unchanged.length > 0 ? [`unchanged: ${unchanged.join(', ')}`] : []),
    ...left.map((service) => `${service} is running but is not in the file; use --prune to stop it`),
    ...warnings,
  ].join('\n');
