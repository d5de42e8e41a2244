/**
 * Fields of `--json` documents that an earlier release printed, derived from the ones that replaced them. No note is
 * printed, because a command cannot know which fields its caller reads; `docs/upgrading.md` lists them.
 */
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { SnapshotRecord } from '../../domain/etcd/backup.ts';
import type { Retention } from '../../domain/etcd/retention.ts';
import type { BakeContent } from '../../domain/image/bake.ts';
import type { Recipe } from '../../domain/recipe.ts';
import type { ApplyPlan } from '../../domain/services/plan/apply.ts';
import type { Adjustment, ServiceChange } from '../../domain/services/plan/change.ts';
import { defaultSoakSeconds } from '../../domain/services/plan/rollout-settings.ts';
import type { RollPlan } from '../../domain/services/plan/roll.ts';
import type { Blocked, NodeLoad } from '../../domain/zone/kubernetes/drain.ts';

/** `etcd backup --every`: `retention` is the zone's rules. */
export const deprecatedScheduleFields = (plan: object): { readonly retention?: Retention } =>
  'rules' in plan ? { retention: plan.rules as Retention } : {};

/** `node join --count`: `joins` is `operations`. */
export const deprecatedOutcomesFields = (
  types: readonly string[],
  operations: readonly unknown[],
): { readonly joins?: readonly unknown[] } =>
  types.every((type) => type === 'NodeJoin') ? { joins: operations } : {};

type BackupWithHashes = Omit<Backup, 'snapshot'> & {
  readonly snapshot?: SnapshotRecord & { readonly hashes: readonly SnapshotRecord['hash'][] };
};

/** `etcd backups`: `snapshot.hashes` holds `snapshot.hash`, unless the stored record has a list of its own. */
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

/** `service roll --plan`: `options.soakSeconds` is always there, and `shape.group` is `spec.scheduling_group`. */
export const withOldChangeFields = (plan: ServiceChange): RollWithOldFields | Adjustment =>
  'next' in plan ? withOldRollFields(plan) : withSoakOption(plan);

/** `service plan`: the same for each change. */
export const withOldApplyFields = (
  plan: ApplyPlan,
): Omit<ApplyPlan, 'rolls'> & { readonly rolls: readonly RollWithOldFields[] } => ({
  ...plan,
  rolls: plan.rolls.map(withOldRollFields),
  adjustments: plan.adjustments.map(withSoakOption),
});

/** `image bake --plan`: `content.rootDevice` and `content.recipe.test`. */
export const withOldBakeFields = (
  content: BakeContent,
  rootDevice: string | undefined,
  test: Recipe['test'],
): BakeContent & { readonly rootDevice: string; readonly recipe: Pick<Recipe, 'test'> } => ({
  ...content,
  rootDevice: rootDevice ?? '/dev/xvda',
  recipe: { ...content.recipe, test },
});

/** `etcd restore --plan`: `needs` is the keys of `uses`. */
export const deprecatedRestoreFields = (uses: object): { readonly needs: readonly string[] } => ({
  needs: Object.keys(uses).toSorted(),
});

type LoadWithBudgets = Omit<NodeLoad, 'blocked'> & {
  readonly blocked: readonly (Blocked & { readonly budget?: string })[];
};

/** `node remove --plan`: `load.blocked[].budget`, as `<namespace>/<name>`. Borders report the name only within `because`. */
export const withBlockingBudgets = (load: NodeLoad): LoadWithBudgets => ({
  ...load,
  blocked: load.blocked.map((blocked) => {
    const name = /^The disruption budget (\S+) /.exec(blocked.because)?.[1];
    return name === undefined ? blocked : { ...blocked, budget: `${blocked.pod.split('/')[0]}/${name}` };
  }),
});

/** `start`: the fields of `zone` and of `results` were at the top level. The current fields win where names collide. */
export const withOldStartFields = <const D extends StartDocument>(document: D): D & OldStartFields => ({
  ...(document.results ?? (document.zone as object | null)),
  ...document,
});

interface StartDocument {
  readonly format: 'start/1';
  readonly zone: unknown;
  readonly results?: object;
}

/** Of a zone that was there already. */
interface OldStartFields {
  readonly domain?: string;
  readonly state?: string;
  readonly createdAt?: string;
}
