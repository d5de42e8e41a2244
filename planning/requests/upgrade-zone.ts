import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { formatDuration } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import type { UserObjects } from '../../domain/objects/summary.ts';
import type { ParsedShortInput, InputOf, OperationResult } from '../../domain/operations.ts';
import type { UpgradePlan } from '../../domain/plans/zone/upgrade.ts';
import {
  assertVolumesRecreatable,
  type ClusterResources,
} from '../../domain/zone/kubernetes/cluster-resources.ts';
import { zoneFactsSchema } from '../../domain/zone/layout/facts.ts';
import { planCarryOver, type ZoneAutomation } from '../../domain/plans/zone/carry-over.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { uncheckedDnsRecordsWarning, type LiveDnsRecords } from '../../domain/zone/dns/live-records.ts';
import { parseDurationOrZeroMs } from '../input/duration.ts';
import { documentOf, durationMs } from '../input/short-input.ts';
import { documentName, type UserDocument } from '../input/yaml-file.ts';
import { carryOverLines, deletedSchedulesText, readZoneAutomation } from '../runs/zone-schedules.ts';
import { findDnsNamesPointingAtZone } from '../zones/environment.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { firstFreeZoneIndex } from '../zones/zone-index.ts';
import { queryClusterResources } from '../zones/inspect.ts';
import { readZoneSpec, type LoadedZoneSpec } from '../zones/read-spec.ts';
import { queryUserObjects } from '../zones/user-objects.ts';
import { prepareCreateZoneFromSpec } from './create-zone.ts';
import { zoneDeletionBatches, formatDeletionTable } from './destroy-zone.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import {
  tryListClusterResources,
  describeZoneDestructionImpact,
  zoneDestructionLines,
} from '../zones/destruction-impact.ts';
import { objectsText } from '../zones/upgrade-objects.ts';
import { specChangeLines } from '../updates/update-settings-text.ts';
import { changedSettingKeys } from '../../domain/plans/zone/update-settings.ts';
import { computePlan } from '../compute-plan.ts';
import { inSpareRange } from '../../domain/zone/spec/existing-vpc.ts';
import { assertHostsKeepOwners, ingressHostLines } from '../updates/ingress-hosts.ts';
import { assertSupportedZone } from '../zones/releases.ts';

const SOAK_MS = 10 * 60_000;
const VOLUME_QUERY_ATTEMPTS = 3;

/**
 * Plans a blue-green upgrade, in which a new zone replaces an existing one.
 *
 * @throws {InvalidInput} or {ZonewrightError} `Conflict` if the new zone cannot replace the old one
 */
export async function prepare(
  sources: RequestDependencies,
  { zone: name, image, loseVolumes = false, carryObjects, ...input }: ParsedShortInput<'UpgradeZone'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'UpgradeZone'>> {
  const file = documentOf(input, 'spec', what);
  const soak = durationMs(input, 'soak', what, parseDurationOrZeroMs) ?? SOAK_MS;
  const { context } = sources;
  const { bucket } = context.store;
  const manifest = await findActiveZone(name, context);
  await assertSupportedZone(context, manifest, 'UpgradeZone');
  const free = await withAws(context, (aws) => firstFreeZoneIndex(context, aws));
  const where = documentName(file ?? `a copy of ${manifest.zone}`);
  const read = await wantedZone(manifest, free, { file, image });
  if (read.spec.zone === manifest.spec.zone) {
    const expected = `a number other than that of the zone being replaced; ${free} is free`;
    throw new InvalidInput(where, [{ path: 'zone', value: read.spec.zone, expected }]);
  }
  const creation = await prepareCreateZoneFromSpec(sources, read, where, manifest);
  const inCluster = await (loseVolumes ? tryListClusterResources : assertNoVolumeIsLost)(
    sources,
    manifest.zone,
  );
  const [automation, objects] = await Promise.all([
    readZoneAutomation(sources, manifest.zone),
    sources.temporal().then((client) => queryUserObjects(client, manifest.zone)),
  ]);
  const led = await withAws(context, (aws) => findDnsNamesPointingAtZone(aws, context, manifest));
  const ingressLines = [
    ...(await ingressHostLines(sources, manifest, read.spec)),
    ...(await assertHostsKeepOwners(sources, manifest, read.spec, carryObjects === true)),
  ];
  const old = { manifest, led, inCluster, automation, objects, ingressLines };
  const { names = [] } = context.environment;
  const settings = { bucket, names, soakMs: soak, loseVolumes, ...(carryObjects && { carryObjects }) };
  const request = await requestOf(sources, old, creation, settings);
  if (creation.needs === undefined) return request;
  const { bake, then } = creation.needs;
  return {
    ...request,
    question: creation.question,
    needs: { bake, then: async (baked) => requestOf(sources, old, await then(baked), settings) },
  };
}

type UpgradeSettings = Pick<
  InputOf<'UpgradeZone'>,
  'bucket' | 'loseVolumes' | 'carryObjects' | 'names' | 'soakMs'
>;

async function requestOf(
  { context }: RequestDependencies,
  old: OldZoneLiveState & { readonly manifest: ZoneManifest },
  creation: OperationRequest<'CreateZone'>,
  settings: UpgradeSettings,
): Promise<OperationRequest<'UpgradeZone'>> {
  const { zone, domain, environment } = old.manifest;
  const { spec, facts } = creation.input;
  const given = { spec: zoneSpecSchema.parse(spec), facts: zoneFactsSchema.parse(facts) };
  const input = { environment, zone, ...given, ...settings };
  const plan = await computePlan(context, 'UpgradeZone', input, { manifest: async () => old.manifest });
  const deletions = zoneDeletionBatches(old.manifest);
  const carried = planCarryOver(old.manifest, old.automation, given.spec);
  const schedules = old.automation.schedules.map(({ id }) => id);
  return {
    type: 'UpgradeZone',
    id: `upgrade-${zone}`,
    question: `Replace ${domain} with ${plan.domain}?`,
    plan: [
      creation.plan.trimEnd(),
      [
        `Differences from ${zone}:`,
        ...specChangeLines(old.manifest.spec, given.spec),
        ...changedSettingKeys(old.manifest.spec, given.spec).map((key) => `${key}: changed`),
        ...(old.ingressLines ?? []),
      ].join('\n  '),
      changesText(plan, environment, old),
      objectsText(plan, old.objects),
      carryOverLines(zone, carried, given.spec).join('\n'),
      `Then, after a separate approval, ${domain} and its ${deletions.flat().length} resources are destroyed:\n${formatDeletionTable(deletions)}`,
      [
        deletedSchedulesText(schedules),
        ...describeZoneDestructionImpact(old.manifest, plan.services, old.inCluster),
      ].join('\n'),
      `${domain} → ${plan.domain}, plan ${plan.hash.slice(0, 12)}`,
    ].join('\n\n'),
    destroys: [
      `once ${plan.domain} is serving, and after a separate approval:`,
      ...zoneDestructionLines(old.manifest, plan.services, old.inCluster),
      ...abandonedVolumesLines(zone, old.inCluster),
      ...notMoved(plan, old.led).map((name) => `${name} is not moved: you must point it at the new zone`),
      objectsText(plan, old.objects),
    ],
    document: {
      ...plan,
      creation: creation.document,
      destroys: deletions,
      notMoved: notMoved(plan, old.led),
      inCluster: old.inCluster ?? null,
      carried: { ...carried, watch: carried.watch ?? null },
      objects: old.objects ?? null,
      deletedSchedules: schedules,
    },
    ...(creation.drawing && { drawing: creation.drawing }),
    hash: plan.hash,
    input: { ...input, ...(creation.input.probeZoneProxy && { probeZoneProxy: true }) },
    provide: async () => creation.provide?.(),
    done: upgradedText,
  };
}

/** The new zone's spec: from the file or copied from the old zone, with `--image` applied. */
async function wantedZone(
  { zone, spec }: ZoneManifest,
  free: number,
  { file, image }: { readonly file: UserDocument | undefined; readonly image: string | undefined },
): Promise<LoadedZoneSpec> {
  if (file === undefined && image === undefined)
    throw new ClientError('usage', `Cannot upgrade zone "${zone}": no image or file is specified`, {
      expectation: '--file with the new zone, or --image to copy the old zone with another image',
    });
  if (file === undefined && spec.resources !== undefined)
    throw new ClientError(
      'usage',
      `Cannot copy zone "${zone}": it has "resources", whose manifests and charts can only be read from a zone file`,
      {
        expectation: '--file with the new zone',
      },
    );
  const beside = inSpareRange(spec.network);
  if (file === undefined && spec.network.cidr !== undefined && beside === undefined)
    throw new ClientError(
      'usage',
      `Cannot copy zone "${zone}": two zones cannot both have the range ${spec.network.cidr}`,
      {
        expectation: `--file with the new zone and a different network.cidr${spec.network.vpc ? ', or "network.vpc.spareCidr" in this zone' : ''}`,
      },
    );
  const read =
    file === undefined
      ? { spec: { ...spec, zone: free, network: beside ?? spec.network } }
      : await readZoneSpec(file, async () => free);
  if (image === undefined) return read;
  return { spec: parse(zoneSpecSchema, { ...read.spec, image: { id: image } }, '--image') };
}

async function assertNoVolumeIsLost(sources: RequestDependencies, zone: string): Promise<ClusterResources> {
  const client = await sources.temporal();
  // A busy Temporal worker may miss a query. Retry before suggesting --lose-volumes.
  for (let attempt = 0; attempt < VOLUME_QUERY_ATTEMPTS; attempt++) {
    const clusterResources = await queryClusterResources(client, zone);
    if (clusterResources === undefined) continue;
    assertVolumesRecreatable(zone, clusterResources);
    return clusterResources;
  }
  throw new ClientError(
    'refused',
    `Cannot list the volumes of "${zone}": its Temporal worker is not responding`,
    {
      expectation: "a response from the zone's Temporal worker, or --lose-volumes",
    },
  );
}

/** State of the old zone that is only displayed. It can change at any time, so it is not part of the plan's hash. */
export interface OldZoneLiveState {
  readonly led: LiveDnsRecords;
  /** The AWS resources that the old zone's cluster created. Undefined if the zone did not respond. */
  readonly inCluster: ClusterResources | undefined;
  readonly automation: ZoneAutomation;
  /** The Kubernetes objects that users created. Undefined if the zone could not list them. */
  readonly objects: UserObjects | undefined;
  /** The hosts that other `ingress` settings open or close. */
  readonly ingressLines?: readonly string[];
}

/** DNS names that point at the old zone and that the user must move manually. */
const notMoved = (plan: UpgradePlan, { names }: LiveDnsRecords): string[] =>
  names.filter((name) => !plan.names.includes(name));

/** Describes what moves to the new zone and what does not. */
function changesText(
  plan: UpgradePlan,
  environment: string,
  { led: dnsRecords, inCluster }: OldZoneLiveState,
): string {
  const { zone, domain, services, soakMs } = plan;
  const stay = notMoved(plan, dnsRecords);
  return [
    services.length === 0
      ? `Services: ${zone} runs none`
      : `Services: copied from ${zone} as they run when the copy starts: ${services.join(', ')}`,
    `DNS: ${namesText(plan, environment, dnsRecords)}`,
    ...(stay.length === 0
      ? []
      : [
          `DNS names that you must move yourself: ${stay.join(', ')}; point them at ${plan.userMovesClients ? plan.to : `border.${domain}`} once it is serving; ${zone} is not destroyed until then`,
        ]),
    ...abandonedVolumesLines(zone, inCluster),
    `Soak: ${formatDuration(soakMs)}; an abort rolls back until the destruction of ${zone} starts`,
  ].join('\n');
}

function abandonedVolumesLines(zone: string, inCluster: ClusterResources | undefined): string[] {
  const lost =
    inCluster === undefined
      ? `all volumes of ${zone} (the zone did not respond with a list)`
      : inCluster.kept;
  return lost === undefined ? [] : [`Volumes: abandoned because of --lose-volumes: ${lost}`];
}

function namesText(
  { zone, to, names, userMovesClients }: UpgradePlan,
  environment: string,
  dnsRecords: LiveDnsRecords,
): string {
  if (userMovesClients)
    return `no traffic is moved without a public domain. ${to} gets new addresses: point your clients at them during the soak or after it, and only then approve the destruction of ${zone}`;
  if (names.length > 0) return `${names.join(', ')} will point at ${to} instead of ${zone}`;
  return `no record is moved: ${uncheckedDnsRecordsWarning(zone, dnsRecords) ?? `*.${environment} does not point at border.${zone}.${environment}`}`;
}

const upgradedText = ({ zone, to, names, destroyed }: OperationResult<'UpgradeZone'>): string =>
  [
    `${to} has replaced ${zone}${names.length === 0 ? '' : `: ${names.join(', ')} point at it`}`,
    destroyed
      ? `${zone} is destroyed`
      : `${zone} still exists; destroy it with "zonewright zone destroy ${zone}"`,
  ].join('\n');
