import { withAws } from '../../connections/aws.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { ParsedShortInput, InputOf } from '../../domain/operations.ts';
import { withKubernetesDefaults } from '../../domain/zone/spec/new-zone-defaults.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import type { UpdatePlan, UpdateRequest } from '../../domain/plans/zone/update.ts';
import { keepInheritedAccess } from '../../domain/plans/zone/outside-access.ts';
import { requireDocument, durationMs } from '../input/short-input.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { resolveZoneImage, assertSpecMatchesContext, UNBAKED_IMAGE_ID } from '../zones/prepare.ts';
import { readExistingZoneSpec } from '../zones/read-spec.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import { prepareZoneSpecForUpdate } from '../input/credentials-in-files.ts';
import { documentName } from '../input/yaml-file.ts';
import { recheckVersionSkew } from '../zones/skew.ts';
import { buildBakeOperationRequest } from './bake-ami.ts';
import { assertImageAndInstanceTypesAvailable, assertQuotaForJoins } from './node-join.ts';
import { machineDestructionLines } from './node-remove.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { uploadRecipeForExternalHosts } from '../images/request-bake.ts';
import { readPrices } from '../account/prices.ts';
import {
  costsBeforeAndAfterUpdate,
  machineChangesInUpdate,
  updatePlanText,
  type UpdateImpact,
} from '../updates/update-plan.ts';
import {
  prepareSettingsUpdate,
  type PreparedSettings,
  assertControllersUnused,
} from '../updates/update-settings.ts';
import { settingsPlanLines, specChangeLines } from '../updates/update-settings-text.ts';
import { assertEtcdQuotaApplies } from '../updates/etcd-quota.ts';
import {
  assertVersionCanChange,
  findRemovedApiUses,
  imageTagsWithBake,
} from '../updates/kubernetes-upgrade.ts';
import { findMissingAutomation } from '../../connections/state/missing-automation.ts';
import { assertOutsideAccessPossible } from '../zones/outside-access.ts';
import { assertPoolsCanGrowAfterUpdate, assertQuotaForUpdate } from '../updates/surge-quotas.ts';
import { nextOpening, parseWindow } from '../../domain/maintenance-window.ts';
import { formatPlanTime } from '../../domain/text/time.ts';
import { assertImageFitsUpdate } from '../../domain/plans/zone/upgrade-kubernetes.ts';
import type { StoredUpdatePlan } from '../../domain/plans/zone/replan-update.ts';
import type { BakeResult } from '../../domain/image/bake.ts';
import { computePlan } from '../compute-plan.ts';
import { assertNetworksAllowed } from '../account/allowed-networks.ts';
import { scalingLines, scalingRangeOf } from '../../domain/plans/zone/scaling.ts';
import { withLiveSizes } from '../../domain/zone/layout/pool-changes.ts';
import { withPoolSizes } from '../../domain/zone/spec/pool-size.ts';
import { assertUpdateFitsVpc } from '../zones/existing-vpc.ts';
import { assertWindowIsValid } from '../../domain/maintenance-window.ts';
import { readAgeNotes } from '../zones/age.ts';

/** Plans updating a zone to match its file. @throws {InvalidInput} if the file is invalid or changes a fixed field */
export async function prepare(
  sources: RequestDependencies,
  { image = false, securityUpdates = false, zoneProxy, reapply, ...input }: ParsedShortInput<'UpdateZone'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'UpdateZone'>> {
  const zoneFile = requireDocument(input, 'spec', what);
  const healthTimeoutMs = durationMs(input, 'healthTimeout', what);
  const { window } = input;
  if (window !== undefined) assertWindowIsValid(window, what);
  const read = await readExistingZoneSpec(zoneFile);
  const file = documentName(zoneFile);
  const { context, tool: resolveTool, progress: onProgress } = sources;
  assertSpecMatchesContext(read.spec, context, file);
  const manifest = await findActiveZone(zoneName(read.spec.zone), context);
  const kept = keepInheritedAccess(read.spec, manifest);
  const given = withKubernetesDefaults(
    prepareZoneSpecForUpdate(kept.spec, manifest.spec, file, onProgress),
    manifest.spec.kubernetes,
  );
  assertVersionCanChange(manifest, given, file);
  if (securityUpdates) assertImageIsFromRecipe(given, file);
  await assertSupportedZone(context, manifest, 'UpdateZone');
  // Keep the current image unless asked: a recipe yields a new image with each release, so even adding one node
  // would otherwise replace every machine.
  const keepsImage = !image && !securityUpdates && namesSameImage(given, manifest.spec);
  const settings = await prepareSettingsUpdate(
    sources,
    manifest,
    { file, written: read.spec, spec: given },
    { zoneProxy, reapply, keepsImage },
  );
  const { spec } = settings;
  const { missing, warnings } = await findMissingAutomation(sources.temporal, manifest);
  const wanted = {
    environment: manifest.environment,
    zone: manifest.zone,
    bucket: context.store.bucket,
    ...settings.request,
    spec,
    ...(missing.length > 0 && { missing }),
    ...(window !== undefined && { window }),
    ...(healthTimeoutMs !== undefined && { healthTimeoutMs }),
  };
  const prices = await readPrices(context.prices);
  return withAws(context, async (aws) => {
    const found =
      keepsImage && !settings.needsImage
        ? undefined
        : await resolveZoneImage(context, aws, { ...read, spec }, file, {
            resolveTool,
            onProgress,
            securityUpdates,
          });
    const imageId = found === undefined ? manifest.imageId : (found.imageId ?? UNBAKED_IMAGE_ID);
    const imageTags = imageTagsWithBake(context, imageId, found?.bake);
    const known = { manifest: async () => manifest, ground: settings.zoneState, imageTags };
    const planned = async (id: string) =>
      withoutWorkflowSections(await computePlan(context, 'UpdateZone', { ...wanted, imageId: id }, known));
    const update = await planned(imageId);
    await assertUpdateFitsVpc(aws, manifest.spec, spec, file);
    if (update.outside?.create.length) {
      await assertOutsideAccessPossible(aws, {
        file,
        spec,
        bucket: context.store.bucket,
        made: manifest.made,
      });
      await assertNetworksAllowed(sources, aws, spec, file);
    }
    // The planner checks the image only if the Kubernetes version changes.
    if (found && !update.kubernetes) await assertImageFitsUpdate(manifest, { spec, imageId }, imageTags);
    await assertEtcdQuotaApplies(sources, manifest, spec, file);
    const joins = update.moves.flatMap(({ join = [] }) => join);
    const kubernetes = { ...spec.kubernetes, version: manifest.spec.kubernetes.version };
    await assertImageAndInstanceTypesAvailable(
      aws,
      { ...manifest, spec: { ...manifest.spec, kubernetes, workers: spec.workers }, imageId },
      joins,
      found,
    );
    const sized = withLiveSizes(spec, manifest, 0);
    if (!isEqualJson(atMinimum(manifest.spec).workers, atMinimum(spec).workers))
      await assertPoolsCanGrowAfterUpdate(aws, context, manifest, update, {
        file,
        spec: sized,
        image: found,
      });
    const costs = costsBeforeAndAfterUpdate(update, manifest, prices);
    const consequences = {
      costs,
      scaling: scalingRangeOf(sized, costs.after, prices),
      quotas: await assertQuotaForUpdate(update, file, (added) =>
        assertQuotaForJoins(aws, sources, manifest, added, update.outside),
      ),
      services: await drainedBy(update, settings),
      removedApis: await findRemovedApiUses(sources, aws, manifest, update),
      ...(update.moves.some(({ remove }) => remove?.role === 'worker') && {
        lostData: await (
          await import('../zones/destruction-impact.ts')
        ).workerDataLines(sources, manifest.zone),
      }),
    };
    for (const note of await readAgeNotes(aws, { spec, imageId })) sources.progress(`note: ${note}`);
    const provide = async () => {
      await settings.provide();
      await uploadRecipeForExternalHosts(context, spec, found?.bake);
    };
    const request = (id: string, plan: UpdatePlan) =>
      requestOf(manifest, { ...wanted, imageId: id }, plan, consequences, {
        ...settings,
        provide,
        notes: [...settings.notes, ...[...kept.notes, ...warnings].map((text) => `note: ${text}`)],
      });
    const initial = request(imageId, update);
    if (found?.bake === undefined || found.imageId !== undefined) return initial;
    const bake = buildBakeOperationRequest(sources, found.bake);
    const plan = `${initial.plan}\nthe image is baked by ${bake.id}`;
    const then = async (baked: BakeResult) => request(baked.imageId, await planned(baked.imageId));
    return { ...initial, plan, needs: { bake, then } };
  });
}

/** etcd can grow, and the cluster can get volumes, while an update waits for its approval or the lock. */
export async function recheck(
  sources: RequestDependencies,
  { zone, spec }: InputOf<'UpdateZone'>,
  { moves }: UpdatePlan,
): Promise<void> {
  const manifest = await findActiveZone(zone, sources.context);
  const file = `the zone file of ${zone}`;
  await assertControllersUnused(sources, manifest, { spec, file });
  await assertEtcdQuotaApplies(sources, manifest, spec, file);
  await recheckVersionSkew(
    sources.context,
    zone,
    moves.flatMap(({ join = [] }) => join),
  );
}

function withoutWorkflowSections(stored: StoredUpdatePlan): UpdatePlan {
  const {
    outline: _outline,
    waveJoins: _joins,
    waveRemovals: _removals,
    fallback: _fallback,
    borderFallback: _borderFallback,
    ...plan
  } = stored;
  return plan;
}

/** For comparisons: the `count` of a pool that scales means nothing once the zone exists. */
const atMinimum = (spec: ZoneSpec): ZoneSpec => withPoolSizes(spec, () => 0);

/** A recipe yields another image for each Kubernetes version. */
const namesSameImage = (one: ZoneSpec, other: ZoneSpec): boolean =>
  isEqualJson(one.image, other.image) && one.kubernetes.version === other.kubernetes.version;

function assertImageIsFromRecipe({ image }: ZoneSpec, file: string): void {
  if (image.recipe !== undefined) return;
  const expected =
    'a "recipe", which --security-updates bakes again; or run "zonewright image bake RECIPE --security-updates" and put the new image\'s id here';
  throw new InvalidInput(file, [{ path: 'image', value: image, expected }]);
}

/** Services on worker nodes that will be removed. A service without a recorded placement may be on any node. */
async function drainedBy({ moves }: UpdatePlan, { zoneState }: PreparedSettings): Promise<string[]> {
  const removedWorkers = moves.flatMap(({ remove }) => (remove?.role === 'worker' ? [remove.machine] : []));
  if (removedWorkers.length === 0) return [];
  const { recorded } = await zoneState();
  return Object.entries(recorded).flatMap(([service, { placement }]) =>
    placement === undefined ||
    placement.anyNode ||
    removedWorkers.some((machine) => machine in placement.nodes)
      ? [service]
      : [],
  );
}

const unchangedResourcesText = ({ zone, domain }: ZoneManifest, changes: readonly string[]): string =>
  changes.length === 0
    ? `${domain} needs no changes: its stored zone manifest matches the zone file; "zonewright zone drift ${zone}" compares the zone manifest with AWS`
    : [`${domain} needs no changes to its resources; only its stored settings change`, ...changes].join('\n');

function windowLines({ window }: UpdateRequest): string[] {
  if (window === undefined) return [];
  const nowMs = Date.now();
  const parsed = parseWindow(window);
  const opensMs = nextOpening(parsed, nowMs);
  const when = opensMs === nowMs ? 'is open now' : `opens on ${formatPlanTime(opensMs, parsed.timeZone)}`;
  return [`changes start only in the maintenance window (${window}), which ${when}`];
}

const UNCHECKED_WAVE_NOTE =
  'note: an earlier update stopped during a wave; if a workload has not recovered from it, this update asks before it replaces a worker node';

const MISSING_BORDER_NOTE =
  'note: a border is missing, so it is launched before the backup and all other changes';

const SCALING_NOTE =
  'note: if a pool scales before the update runs, the update replaces the nodes that are outdated by then, and adds or removes nodes until the pool has a size that the zone file allows';

const NOT_ENCRYPTED_NOTE =
  'note: Secrets are not encrypted at rest; to encrypt them, set "kubernetes.encryptSecrets: true" in the zone file';

function requestOf(
  manifest: ZoneManifest,
  wanted: UpdateRequest & Pick<InputOf<'UpdateZone'>, 'environment' | 'zone' | 'bucket'>,
  plan: UpdatePlan,
  consequences: UpdateImpact,
  { provide, lines, notes }: Pick<PreparedSettings, 'provide' | 'lines' | 'notes'>,
): OperationRequest<'UpdateZone'> {
  const { zone, domain } = manifest;
  const { rules, moves, hash } = plan;
  const hasNoResourceChanges =
    rules.length + moves.length + plan.labels.length === 0 &&
    (plan.watch ?? plan.backups ?? plan.tags ?? plan.settings ?? plan.encryption ?? plan.outside) ===
      undefined;
  const changes = specChangeLines(manifest.spec, wanted.spec);
  const machines = hasNoResourceChanges
    ? unchangedResourcesText(manifest, changes)
    : updatePlanText(plan, manifest, consequences, [
        ...changes,
        ...lines,
        ...settingsPlanLines(manifest, wanted, plan.settings),
      ]);
  const isDone =
    hasNoResourceChanges &&
    !wanted.missing?.length &&
    isEqualJson(atMinimum(manifest.spec), atMinimum(wanted.spec));
  return {
    type: 'UpdateZone',
    id: `update-${zone}`,
    question: `Change ${domain}?`,
    plan: [
      machines,
      ...(consequences.lostData ?? []).map((data) => `deletes ${data}`),
      ...(isDone ? [] : [...scalingLines(consequences.scaling), ...windowLines(wanted)]),
      ...(plan.scaledNodes && !isDone ? [SCALING_NOTE] : []),
      ...(plan.missingBorders ? [MISSING_BORDER_NOTE] : []),
      ...(plan.uncheckedWave ? [UNCHECKED_WAVE_NOTE] : []),
      ...notes,
      ...(plan.encryptSecrets === undefined ? [NOT_ENCRYPTED_NOTE] : []),
    ].join('\n'),
    destroys: [
      ...moves.flatMap(({ remove }) => (remove ? machineDestructionLines(manifest, remove) : [])),
      ...(consequences.lostData ?? []),
    ],
    drawing: { spec: wanted.spec, machines: machineChangesInUpdate(plan, manifest) },
    document: { ...plan, ...consequences },
    hash,
    input: wanted,
    provide,
    ...(isDone ? { already: { zone, joined: [], removed: [] } } : {}),
    done: ({ joined, removed }) =>
      `${domain} matches its file; joined: ${namesOf(joined)}; removed: ${namesOf(removed)}`,
  };
}

const namesOf = (machines: readonly string[]): string => machines.join(', ') || 'none';
