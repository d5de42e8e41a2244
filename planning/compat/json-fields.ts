/**
 * Fields of `--json` documents that an earlier release printed, derived from the ones that replaced them. No note is
 * printed, because a command cannot know which fields its caller reads; `docs/reference/deprecations.md` lists them.
 */
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import type { Retention } from '../../domain/etcd/retention.ts';
import type { BakeInputs } from '../../domain/image/bake.ts';
import type { Recipe } from '../../domain/recipe.ts';
import type { ApplyPlan } from '../../domain/plans/service/apply.ts';
import type { InPlaceServiceChange, ServiceChange } from '../../domain/plans/service/change.ts';
import { defaultSoakSeconds, soakSecondsOf } from '../../domain/plans/service/rollout-settings.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import type { BlockedPod, NodeDrainSummary } from '../../domain/zone/kubernetes/drain.ts';
import type { ComparedRelease } from '../applications/live-plan.ts';
import { startsNewPods, type DeploymentChange } from '../../domain/applications/release.ts';
import type { ReleasedService } from '../../domain/plans/application/plan.ts';
import { WHOLE_DEPLOYMENT } from '../../domain/discovery/deployment-pods.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { servicePodSettingsOf } from '../../domain/services/kubernetes/shape.ts';

/** `etcd backup --every`: adds `retention`, a copy of the zone's retention rules. */
export const deprecatedScheduleFields = (plan: object): { readonly retention?: Retention } =>
  'rules' in plan ? { retention: plan.rules as Retention } : {};

/** `node join --count`: adds `joins`, the old name of `operations`. */
export const deprecatedNodeJoinFields = (
  types: readonly string[],
  operations: readonly unknown[],
): { readonly joins?: readonly unknown[] } =>
  types.every((type) => type === 'NodeJoin') ? { joins: operations } : {};

type BackupWithHashes = Omit<Backup, 'snapshot'> & {
  readonly snapshot?: SnapshotRecord & { readonly hashes: readonly SnapshotRecord['hash'][] };
};

/** `etcd backups`: adds `snapshot.hashes` as `[snapshot.hash]`, unless the stored record already has that list. */
export function withSnapshotHashes({ snapshot, ...backup }: Backup): BackupWithHashes {
  return snapshot === undefined ? backup : { ...backup, snapshot: { hashes: [snapshot.hash], ...snapshot } };
}

type RollWithOldFields = RollPlan & { readonly shape: { readonly group?: string } };

const withSoakOption = <P extends ServiceChange>(plan: P): P => ({
  ...plan,
  options: {
    ...plan.options,
    soakSeconds: plan.options.soakSeconds ?? defaultSoakSeconds(plan.spec.strategy),
  },
});

function withOldRollFields(plan: RollPlan): RollWithOldFields {
  const group = plan.spec.scheduling_group;
  return {
    ...withSoakOption(plan),
    shape: group === undefined ? plan.shape : { ...plan.shape, group },
  };
}

/** `service roll --plan`: always sets `options.soakSeconds`, and copies `spec.scheduling_group` to `shape.group`. */
export const withDeprecatedServiceChangeFields = (
  plan: ServiceChange,
): RollWithOldFields | InPlaceServiceChange =>
  'next' in plan ? withOldRollFields(plan) : withSoakOption(plan);

/** `service plan`: adds the fields of {@link withDeprecatedServiceChangeFields} to each change. */
export const withDeprecatedApplyFields = (
  plan: ApplyPlan,
): Omit<ApplyPlan, 'rolls'> & { readonly rolls: readonly RollWithOldFields[] } => ({
  ...plan,
  rolls: plan.rolls.map(withOldRollFields),
  adjustments: plan.adjustments.map(withSoakOption),
});

/** Describes a Deployment's release in the JSON fields of a StatefulSet roll or adjustment, where those fields still apply. */
export function releasedServiceFields(
  { plan, live }: ComparedRelease,
  at: number,
): { readonly service: string; readonly change?: DeploymentChange | undefined } {
  const [{ zone, options }, change] = [plan, live?.deployments[at]];
  const { service, spec, version, definition, definedAs } = plan.services[at] as ReleasedService;
  const pods = (count = 0): Generation => ({
    generation: WHOLE_DEPLOYMENT,
    first: WHOLE_DEPLOYMENT,
    version,
    count,
  });
  const counts =
    change === undefined || startsNewPods(change)
      ? { old: change?.formerCount ? [pods(change.formerCount)] : [], next: pods(change?.count) }
      : { runs: pods(change.formerCount), count: change.count };
  const timing = { drainSeconds: spec.drain_seconds, soakSeconds: soakSecondsOf(spec.strategy, options) };
  const fields = {
    zone,
    spec,
    shape: servicePodSettingsOf(spec),
    definition,
    definedAs,
    options,
    ...counts,
    ...timing,
  };
  return { service, ...fields, change };
}

/** `service plan`: lists the services of applications among `rolls`, `adjustments` and `unchanged` too, and adds `live` to each release. */
export function withReleasedServices(
  plan: ReturnType<typeof withDeprecatedApplyFields>,
  releases: readonly ComparedRelease[],
): typeof plan {
  if (releases.length === 0) return plan;
  const all = releases.flatMap((one) => one.plan.services.map((_, at) => releasedServiceFields(one, at)));
  const {
    rolls = [],
    adjustments = [],
    unchanged = [],
  } = Object.groupBy(all, ({ change }) =>
    change === undefined || startsNewPods(change)
      ? 'rolls'
      : change.method === 'apply'
        ? 'adjustments'
        : 'unchanged',
  );
  const gone = [
    ...releases.flatMap((one) => one.plan.request.removed.map(({ service }) => service)),
    ...(plan.left ?? []),
  ];
  return {
    ...plan,
    rolls: [...plan.rolls, ...rolls],
    adjustments: [...plan.adjustments, ...adjustments],
    unchanged: [...plan.unchanged, ...unchanged.map(({ service }) => service)],
    gone: [...plan.gone, ...gone.map((service) => ({ service, generations: [] }))],
    releases: releases.map((one) => ({ ...one.plan, live: one.live })),
  } as typeof plan;
}

/** `image bake --plan`: adds `content.rootDevice` and `content.recipe.test`. */
export const withDeprecatedBakeFields = (
  content: BakeInputs,
  rootDevice: string | undefined,
  test: Recipe['test'],
): BakeInputs & { readonly rootDevice: string; readonly recipe: Pick<Recipe, 'test'> } => ({
  ...content,
  rootDevice: rootDevice ?? '/dev/xvda',
  recipe: { ...content.recipe, test },
});

/** `etcd restore --plan`: adds `needs`, the keys of `uses`. */
export const deprecatedRestoreFields = (uses: object): { readonly needs: readonly string[] } => ({
  needs: Object.keys(uses).toSorted(),
});

type LoadWithBudgets = Omit<NodeDrainSummary, 'blocked'> & {
  readonly blocked: readonly (BlockedPod & { readonly budget?: string })[];
};

/** `node remove --plan`: adds `load.blocked[].budget` (`<namespace>/<name>`), parsed from the border's `because` text. */
export const withDisruptionBudgetNames = (load: NodeDrainSummary): LoadWithBudgets => ({
  ...load,
  blocked: load.blocked.map((blocked) => {
    const name = /^The disruption budget (\S+) /.exec(blocked.because)?.[1];
    return name === undefined ? blocked : { ...blocked, budget: `${blocked.pod.split('/')[0]}/${name}` };
  }),
});

/** `start`: copies the fields of `results` or `zone` to the top level. Current fields win if names collide. */
export const withDeprecatedStartFields = <const D extends StartDocument>(
  document: D,
): D & OldStartFields => ({
  ...(document.results ?? (document.zone as object | null)),
  ...document,
});

interface StartDocument {
  readonly format: 'start/1';
  readonly zone: unknown;
  readonly results?: object;
}

/** Deprecated top-level fields of the `start` command's JSON, present if the demo zone already existed. */
interface OldStartFields {
  readonly domain?: string;
  readonly state?: string;
  readonly createdAt?: string;
}
