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
import { defaultSoakSeconds } from '../../domain/plans/service/rollout-settings.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import type { BlockedPod, NodeDrainSummary } from '../../domain/zone/kubernetes/drain.ts';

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

export const withSoakOption = <P extends Pick<ServiceChange, 'spec' | 'options'>>(plan: P): P => ({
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
