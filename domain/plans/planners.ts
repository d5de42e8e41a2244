/**
 * Maps each operation's input to its plan. The client that shows a plan and the activity that computes the plan to run
 * call the same functions with the same documents.
 */
import { bakePrefix, recipeArchiveKey } from '../image/archive.ts';
import type { Backup } from '../etcd/catalogue.ts';
import { bakeId } from '../image/bake.ts';
import { planBake } from './image/bake.ts';
import type { InputOf } from '../operations.ts';
import { planDrill, type KnownZone } from './recovery/drill.ts';
import { assertNamesZone, planRecovery } from './recovery/recover.ts';
import type { RecoverySource, RecoverySourceName } from '../recovery/source.ts';
import { summarizeApplyPlan, planApply } from './service/apply.ts';
import { buildChangeRequest, planServiceChangeOrThrow, type DesiredService } from './service/change.ts';
import { assertServicesAllowSettings } from './service/needed-settings.ts';
import type { ZoneState } from '../services/state/zone-state.ts';
import type { RunningService } from '../services/state/record.ts';
import type { ServicesSpec } from '../services/spec/spec.ts';
import { signInSecretName } from '../zone/spec/sign-in.ts';
import type { Tags } from '../zone/state/releases.ts';
import { planJoin, type JoinRequest } from './node/join.ts';
import { selectorForMachineResources } from '../zone/layout/machine-names.ts';
import { planLabels } from './node/label.ts';
import type { RenderUserData } from '../zone/steps/machine-steps.ts';
import { zoneOverview, selectManifestEntries, type ZoneManifest } from '../zone/state/zone-manifest.ts';
import { planMigration } from './zone/migrate.ts';
import { planZone } from './zone/create.ts';
import type { Route53RecordSet } from '../zone/dns/environment-records.ts';
import { requireEnvironmentHostedZoneId, planPromotion } from './zone/promote.ts';
import { assertPoolMayShrink, planMachineRemoval } from './node/remove.ts';
import { planNodeReplace } from './node/regain-quorum.ts';
import { onlyDirector, planRestore } from './etcd/restore.ts';
import { assertDirectorLost } from './etcd/restore-checks.ts';
import { withNamedOutages, type ControlPlaneState } from '../zone/state/control-plane.ts';
import { planUpdate, summarizeUpdatePlan, type UpdateRequest } from './zone/update.ts';
import { planBorderFallback } from './zone/border-fallback.ts';
import { planDirectorFallback } from './zone/director-fallback.ts';
import { assertImageFitsUpdate } from './zone/upgrade-kubernetes.ts';
import { planUpgrade } from './zone/upgrade.ts';
import { needsWorkerNodeBatches, splitIntoWorkerNodeBatches } from './zone/waves.ts';
import { planRotation } from './pki/rotate-keys.ts';
import { planEtcdMaintenance } from './etcd/maintain-etcd.ts';
import type { StoredUpdatePlan } from './zone/replan-update.ts';
import { waveSections } from './zone/replacement-waves.ts';
import { planScaleUp, type JoinsPlan } from './node/join-batch.ts';
import { planReplacementJoins } from './node/spot-nodes.ts';
import { planServiceRelease } from './application/plan.ts';
import { planProbeBeforeBake, planProbeBeforeZone, type RenderProbeUserData } from './zone/proxy-probe.ts';
import { assertImageStartsServices } from '../zone/state/supported-machines.ts';
import { zoneName } from '../zone/spec/zone-names.ts';

interface BakeInfo {
  readonly bakeId: string;
  readonly region: string;
  readonly bucket: string;
  readonly digest: string;
  readonly expiresAt?: string | undefined;
}

/** Renders user data for each kind of machine. Injected, because `domain/` must not import `machine/`. */
export interface UserData {
  readonly node: RenderUserData;
  readonly builder: (baked: BakeInfo & { readonly archiveSha256: string; readonly upgrade?: true }) => string;
  readonly tester: (baked: BakeInfo) => string;
  readonly probe: RenderProbeUserData;
}

/** Reads the stored documents and DNS records that plans are computed from. */
export interface PlanSources {
  readonly manifest: (zone: string) => Promise<ZoneManifest>;
  /** A backup, with the revisions that the zone's etcd is known to have reached. */
  readonly backup: (zone: string, backup: string) => Promise<Backup & { readonly seen: readonly string[] }>;
  /** The states of the zone's directors and borders in EC2. */
  readonly controlPlane: (manifest: ZoneManifest) => Promise<ControlPlaneState>;
  /** The zone's current state, as needed to plan services. */
  readonly ground: (zone: string) => Promise<ZoneState>;
  readonly services: (digest: string) => Promise<ServicesSpec>;
  readonly recoverySource: (name: RecoverySourceName) => Promise<RecoverySource>;
  /** All zones of the environment, including destroyed ones. */
  readonly zones: () => Promise<readonly KnownZone[]>;
  /** An image's tags, or `undefined` if it does not exist. */
  readonly imageTags: (imageId: string) => Promise<Tags | undefined>;
  /** Lists the record sets of a Route 53 hosted zone. */
  readonly recordSets: (hostedZoneId: string) => Promise<readonly Route53RecordSet[]>;
}

/** The dependencies of a planner. */
export interface PlannerDependencies {
  readonly userData: UserData;
  readonly sources: PlanSources;
}

/** The input for planning a rolling update. The caller first queries the zone for what is `running`. */
type RollInput = DesiredService &
  Pick<InputOf<'RollingServiceUpdate'>, 'zone'> & {
    readonly running: RunningService | undefined;
  };
type JoinInput = JoinRequest & Pick<InputOf<'NodeJoin'>, 'zone' | 'interrupted' | 'scaleUp'>;
type ApplyInput = Pick<
  InputOf<'ApplyServices'>,
  'zone' | 'services' | 'options' | 'prune' | 'only' | 'inheritedCounts'
> & {
  readonly running: Readonly<Record<string, RunningService>>;
};

export const planners = {
  BakeAmi: async (
    { content, bucket, availabilityZone, network, zoneProxy }: InputOf<'BakeAmi'>,
    { userData }: PlannerDependencies,
  ) => {
    const id = bakeId(content);
    const { digest, archiveSha256 } = content.recipe;
    const baked = { bakeId: id, region: content.region, bucket, digest, expiresAt: content.expiresAt };
    const plan = planBake({
      id,
      content,
      bucket,
      availabilityZone,
      network,
      userData: {
        builder: userData.builder({
          ...baked,
          archiveSha256,
          ...(content.securityUpdates && { upgrade: true }),
        }),
        tester: userData.tester(baked),
      },
      access: { read: [recipeArchiveKey(digest)], write: [`${bakePrefix(id)}*`] },
    });
    const probe =
      zoneProxy &&
      planProbeBeforeBake({ content, bucket, availabilityZone, network }, zoneProxy, userData.probe);
    return { ...plan, ...(probe && { probe }) };
  },

  CreateZone: async (
    { spec, facts, probeZoneProxy }: InputOf<'CreateZone'>,
    { userData }: PlannerDependencies,
  ) => {
    const plan = planZone(spec, facts, userData.node);
    return {
      ...plan,
      ...(needsWorkerNodeBatches(spec) ? splitIntoWorkerNodeBatches(plan) : {}),
      ...(probeZoneProxy && { probe: planProbeBeforeZone(spec, facts, userData.probe) }),
    };
  },

  PromoteZone: async ({ zone, ...request }: InputOf<'PromoteZone'>, { sources }: PlannerDependencies) => {
    const manifest = await sources.manifest(zone);
    return planPromotion(
      manifest,
      request,
      await sources.recordSets(requireEnvironmentHostedZoneId(manifest)),
    );
  },

  UpdateZone: async (
    { zone, ...request }: InputOf<'UpdateZone'> & Pick<UpdateRequest, 'leavingDirectors'>,
    { userData, sources }: PlannerDependencies,
  ): Promise<StoredUpdatePlan> => {
    const manifest = await sources.manifest(zone);
    const plan = planUpdate(manifest, request, userData.node);
    await assertServicesAllowSettings(manifest, request.spec, () => sources.ground(zone));
    if (plan.kubernetes !== undefined) await assertImageFitsUpdate(manifest, request, sources.imageTags);
    const whole = {
      ...plan,
      fallback: planDirectorFallback(manifest, request, plan, userData.node),
      borderFallback: planBorderFallback(manifest, request, plan, userData.node),
    };
    return { ...whole, ...waveSections(plan.moves, plan.waves), outline: summarizeUpdatePlan(whole) };
  },

  MigrateZone: async (
    { zone, ...request }: InputOf<'MigrateZone'>,
    { userData, sources }: PlannerDependencies,
  ) => {
    const manifest = await sources.manifest(zone);
    return planMigration(manifest, request, userData.node);
  },

  UpgradeZone: async (
    { zone, ...request }: InputOf<'UpgradeZone'>,
    { userData, sources }: PlannerDependencies,
  ) => {
    const manifest = await sources.manifest(zone);
    const zoneState = await sources.ground(zone);
    const hostedZoneId = manifest.facts?.environmentHostedZoneId;
    const sets = hostedZoneId === undefined ? [] : await sources.recordSets(hostedZoneId);
    const { spec, facts } = request;
    assertImageStartsServices(zoneName(spec.zone), facts.imageId, await sources.imageTags(facts.imageId));
    return planUpgrade({ manifest, ground: zoneState, sets }, request, userData.node);
  },

  NodeJoin: async (
    { zone, ...request }: JoinInput,
    { userData, sources }: PlannerDependencies,
  ): Promise<JoinsPlan> => {
    const manifest = await sources.manifest(zone);
    if (request.scaleUp) return planScaleUp(manifest, request, request.scaleUp, userData.node);
    if (request.interrupted)
      return planReplacementJoins(manifest, request.interrupted, userData.node, request.provenSettings);
    return planJoin(manifest, request, userData.node);
  },

  NodeRemove: async (
    { zone, machine, ...request }: InputOf<'NodeRemove'>,
    { sources }: PlannerDependencies,
  ) => {
    const manifest = await sources.manifest(zone);
    const parts = selectManifestEntries(manifest, selectorForMachineResources(machine));
    if (request.scaleDown) assertPoolMayShrink(manifest, machine);
    return planMachineRemoval(zoneOverview(manifest), parts, { machine, ...request });
  },

  NodeReplace: async (
    { zone, ...request }: InputOf<'NodeReplace'>,
    { userData, sources }: PlannerDependencies,
  ) => {
    const manifest = await sources.manifest(zone);
    return planNodeReplace(manifest, request, userData.node);
  },

  MaintainEtcd: async (input: InputOf<'MaintainEtcd'>, { sources }: PlannerDependencies) =>
    planEtcdMaintenance(await sources.manifest(input.zone), input),

  RotateKeys: async (input: InputOf<'RotateKeys'>, { sources }: PlannerDependencies) => {
    const manifest = await sources.manifest(input.zone);
    return planRotation(manifest, input, (await sources.ground(input.zone)).recorded);
  },

  LabelNode: async ({ zone, ...request }: InputOf<'LabelNode'>, { sources }: PlannerDependencies) => {
    const manifest = await sources.manifest(zone);
    const zoneState = await sources.ground(zone);
    return planLabels(manifest, zoneState, request);
  },

  EtcdRestore: async (
    { zone, backup, recover, onlyIfLost, avoid }: InputOf<'EtcdRestore'>,
    { userData, sources }: PlannerDependencies,
  ) => {
    const { seen, ...found } = await sources.backup(zone, backup);
    const manifest = await sources.manifest(zone);
    const isSwap =
      recover !== true && (onlyIfLost ?? avoid) === undefined && onlyDirector(manifest) !== undefined;
    const observed = isSwap
      ? undefined
      : withNamedOutages(await sources.controlPlane(manifest), manifest, avoid);
    if (observed && onlyIfLost !== undefined) assertDirectorLost(zone, onlyIfLost, observed);
    return { ...planRestore(manifest, found, userData.node, observed), seen };
  },

  RecoverZone: async (
    { zone, spec, facts, sourceZone, backup, mapRegistry }: InputOf<'RecoverZone'>,
    { userData, sources }: PlannerDependencies,
  ) => {
    assertNamesZone(zone, spec);
    const source = await sources.recoverySource({
      zone: sourceZone,
      backup,
      secrets: [signInSecretName(zone)],
    });
    const image = await sources.imageTags(facts.imageId);
    return planRecovery(source, { spec, facts, image, mapRegistry }, userData.node);
  },

  RecoveryDrill: async (
    { zone, backup, ...request }: InputOf<'RecoveryDrill'>,
    { userData, sources }: PlannerDependencies,
  ) => {
    const source = await sources.recoverySource({ zone, backup });
    const zones = await sources.zones();
    const current = zones.find((known) => known.zone === zone);
    const image = await sources.imageTags(source.manifest.imageId);
    const currentImage = current && (await sources.imageTags(current.imageId));
    return planDrill({ source, zones, image, currentImage }, request, userData.node);
  },

  RollingServiceUpdate: async ({ running, ...request }: RollInput, { sources }: PlannerDependencies) => {
    const zoneState = await sources.ground(request.zone);
    if (request.spec.from) return planServiceRelease(zoneState, request);
    return planServiceChangeOrThrow(buildChangeRequest(zoneState, request, running));
  },

  ApplyServices: async (
    { zone, services: digest, ...request }: ApplyInput,
    { sources }: PlannerDependencies,
  ) => {
    const zoneState = await sources.ground(zone);
    const services = await sources.services(digest);
    const plan = planApply({ ...request, services, ground: zoneState });
    return { ...plan, outline: summarizeApplyPlan(plan) };
  },
} as const;

/** Operations that have a plan. */
export type PlannedOperation = keyof typeof planners;
export type PlannerInput<T extends PlannedOperation> = Parameters<(typeof planners)[T]>[0];
export type PlannerResult<T extends PlannedOperation> = Awaited<ReturnType<(typeof planners)[T]>>;
