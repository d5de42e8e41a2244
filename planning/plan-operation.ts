/** Plans any operation from its short input, with the checks of its CLI command. */
import { InvalidInput } from '../domain/errors.ts';
import { inputLimitIssue } from '../domain/input/limits.ts';
import { ownProperty, parse } from '../domain/input/parse.ts';
import type { OperationType } from '../domain/operations.ts';
import { shortInputs, type ParsedShortInput, type ShortInput } from '../domain/operations/short-inputs.ts';
import { parseDurationOrZeroMs, parsePositiveDurationMs } from './input/duration.ts';
import type { UserDocument } from './input/yaml-file.ts';
import type { OperationRequest } from './request.ts';
import type { RollFlags } from './services/roll-options.ts';
import type { RequestDependencies } from './sources.ts';

/**
 * Validates a short input, makes the checks of the operation's CLI command, and returns the plan. It changes nothing.
 *
 * @throws {InvalidInput} if the type or the input is invalid
 * @throws {ClientError} if the operation is not possible, for example because the zone does not exist
 */
export async function planOperation<T extends OperationType>(
  sources: RequestDependencies,
  type: T,
  shortInput: ShortInput<T>,
): Promise<OperationRequest<T>> {
  const schema = ownProperty(shortInputs, type);
  if (schema === undefined) {
    const expected = `one of ${Object.keys(shortInputs).join(', ')}`;
    throw new InvalidInput('the operation', [{ path: 'type', value: type, expected }]);
  }
  const what = `the input of ${type}`;
  const tooLarge = inputLimitIssue(shortInput);
  if (tooLarge !== undefined) throw new InvalidInput(what, [tooLarge]);
  return PLANNERS[type](sources, parse(schema, shortInput, what) as ParsedShortInput<T>, what);
}

/** @param what names the input in error messages */
type Planner<T extends OperationType> = (
  sources: RequestDependencies,
  input: ParsedShortInput<T>,
  what: string,
) => Promise<OperationRequest<T>>;

// Each planner imports its own code, so that planning one operation does not load the AWS clients of all.
const PLANNERS: { readonly [T in OperationType]: Planner<T> } = {
  BakeAmi: async (sources, { recipe, ...options }) =>
    (await import('./operations/bake-ami.ts')).prepareBakeAmi(sources, recipe, defined(options)),

  CreateZone: async (sources, input, what) =>
    (await import('./operations/create-zone.ts')).prepareCreateZone(
      sources,
      requireDocument(input, 'spec', what),
    ),
  DestroyZone: async (sources, { zone }) =>
    (await import('./operations/destroy-zone.ts')).prepareDestroyZone(sources, zone),
  UpdateZone: async (
    sources,
    { image = false, securityUpdates = false, zoneProxy, reapply, ...input },
    what,
  ) =>
    (await import('./operations/update-zone.ts')).prepareUpdateZone(
      sources,
      requireDocument(input, 'spec', what),
      {
        image,
        securityUpdates,
        zoneProxy,
        reapply,
      },
    ),
  UpgradeZone: async (sources, input, what) => {
    const { zone, image, loseVolumes, carryObjects } = input;
    const file = documentOf(input, 'spec', what);
    const soak = durationMs(input, 'soak', what, parseDurationOrZeroMs);
    const { prepareUpgradeZone } = await import('./operations/upgrade-zone.ts');
    return prepareUpgradeZone(sources, zone, defined({ file, image, soak, loseVolumes, carryObjects }));
  },
  WipeZone: async (sources, { zone }) =>
    (await import('./operations/wipe-zone.ts')).prepareWipeZone(sources, zone),
  AdoptZone: async (sources, { zone, ...options }) =>
    (await import('./operations/adopt-zone.ts')).prepareAdoptZone(sources, zone, defined(options)),
  MigrateZone: async (sources, { zone, image, directorsDown }) => {
    const options = defined({ image, directorsDown: directorsDown || undefined });
    return (await import('./operations/migrate-zone.ts')).prepareMigrateZone(sources, zone, options);
  },
  CheckDrift: async (sources, { zone }) =>
    (await import('./operations/check-drift.ts')).prepareCheckDrift(sources, zone),
  PromoteZone: async (sources, { zone, ...options }) =>
    (await import('./operations/promote-zone.ts')).preparePromoteZone(sources, zone, defined(options)),

  NodeJoin: async (sources, { zone, role, ...options }) =>
    (await import('./operations/node-join.ts')).prepareNodeJoin(sources, zone, { role, ...defined(options) }),
  NodeRemove: async (sources, { zone, node, ...input }, what) => {
    const options = defined({ ...input, drainDeadline: durationMs(input, 'drainDeadline', what) });
    return (await import('./operations/node-remove.ts')).prepareNodeRemove(sources, zone, node, options);
  },
  NodeReplace: async (sources, { zone, node, ...input }, what) => {
    const options = defined({ ...input, drainDeadline: durationMs(input, 'drainDeadline', what) });
    return (await import('./operations/node-replace.ts')).prepareNodeReplace(sources, zone, node, options);
  },
  LabelNode: async (sources, { zone, node, labels }) =>
    (await import('./operations/label-node.ts')).prepareLabelChanges(sources, zone, node, labels),

  ApplyServices: planServicesApply,
  RollingServiceUpdate: planServiceRoll,

  EtcdBackupRestore: async (sources, input) => {
    const rules = defined({
      last: input.keepLast,
      hourly: input.keepHourly,
      daily: input.keepDaily,
      weekly: input.keepWeekly,
      monthly: input.keepMonthly,
    });
    return (await import('./operations/etcd-backup-restore.ts')).prepareEtcdBackup(sources, input.zone, {
      rules,
    });
  },
  ProveBackup: async (sources, { zone, backup }) =>
    (await import('./operations/prove-backup.ts')).prepareProveBackup(sources, zone, backup),
  MaintainEtcd: async (sources, { zone, task, force = false, corrupt = false }, what) => {
    if (corrupt && task !== 'disarm')
      throw invalidKey(what, 'corrupt', corrupt, 'only with the task "disarm"');
    return (await import('./operations/maintain-etcd.ts')).prepareMaintainEtcd(sources, zone, {
      task,
      force,
      corrupt,
    });
  },
  RotateKeys: async (sources, { zone, ...options }) =>
    (await import('./operations/rotate-keys.ts')).prepareRotateKeys(sources, zone, options),
  EtcdRestore: async (sources, { zone, backup, avoid }) =>
    (await import('./operations/etcd-restore.ts')).prepareEtcdRestore(sources, zone, backup, avoid),
  RestoreObjects: async (sources, { zone, backup, allNamespaces, ...options }) =>
    (await import('./operations/restore-objects.ts')).prepareRestoreObjects(sources, zone, backup, {
      ...options,
      allNamespaces: allNamespaces || undefined,
    }),
  RecoverZone: async (sources, { fromBackup, ...input }, what) =>
    (await import('./operations/recover-zone.ts')).prepareRecoverZone(
      sources,
      requireDocument(input, 'spec', what),
      fromBackup,
    ),
  RecoveryDrill: async (sources, { zone, backup, into, ...input }, what) => {
    const timeoutMs = durationMs(input, 'timeout', what);
    return (await import('./operations/recovery-drill.ts')).prepareRecoveryDrill(sources, zone, {
      backup,
      into,
      timeoutMs,
    });
  },

  CleanUp: async (sources, { remove = false }) =>
    (await import('./operations/clean-up.ts')).prepareCleanUp(sources, remove),
};

/** `service apply`, or `service rm`. */
async function planServicesApply(
  sources: RequestDependencies,
  input: ParsedShortInput<'ApplyServices'>,
  what: string,
): Promise<OperationRequest<'ApplyServices'>> {
  const { zone, only, prune, remove } = input;
  const flags = rollFlagsOf(input, what);
  const { prepareApplyServices, prepareServiceRemoval } = await import('./operations/apply-services.ts');
  if (remove === undefined) {
    const file = requireDocument(input, 'services', what);
    return prepareApplyServices(sources, file, { ...flags, ...defined({ zone, only, prune }) });
  }
  for (const other of ['file', 'services', 'only', 'prune'] as const)
    refuseTogether(input, ['remove', other], what);
  if (zone === undefined) throw invalidKey(what, 'zone', zone, 'the zone to remove the service from');
  return prepareServiceRemoval(sources, zone, remove, flags);
}

/** `service roll`, `service restart`, `service scale` or `service rollback`. */
async function planServiceRoll(
  sources: RequestDependencies,
  input: ParsedShortInput<'RollingServiceUpdate'>,
  what: string,
): Promise<OperationRequest<'RollingServiceUpdate'>> {
  const { zone, service, restart, instances, rollback, to, queue, supersede } = input;
  for (const change of ['image', 'file', 'services'] as const)
    refuseTogether(input, [change, 'restart', 'instances', 'rollback'], what);
  if (to !== undefined && !rollback) throw invalidKey(what, 'to', to, 'only together with "rollback": true');
  const flags = { ...rollFlagsOf(input, what), ...defined({ queue, supersede }) };
  const rolls = await import('./operations/rolling-service-update.ts');
  if (restart) return rolls.prepareServiceRestart(sources, zone, service, flags);
  if (instances !== undefined)
    return rolls.prepareServiceScale(sources, zone, service, String(instances), flags);
  if (rollback) return rolls.prepareServiceRollback(sources, zone, service, { ...flags, ...defined({ to }) });
  const file = documentOf(input, 'services', what);
  const image = typeof input.image === 'string' ? [input.image] : input.image;
  if (file === undefined && image === undefined)
    throw invalidKey(
      what,
      'image',
      image,
      'the new image, or one of "services", "restart", "instances" and "rollback"',
    );
  return rolls.prepareRollingUpdate(sources, zone, service, { ...flags, ...defined({ file, image }) });
}

const rollFlagsOf = (
  input: Pick<ParsedShortInput<'ApplyServices'>, 'batch' | 'soak' | 'giveUp'>,
  what: string,
): RollFlags =>
  defined({
    batch: input.batch,
    soak: durationMs(input, 'soak', what, parseDurationOrZeroMs),
    giveUp: durationMs(input, 'giveUp', what),
  });

/** Converts a duration such as `10m` to milliseconds. */
export function durationMs<K extends string>(
  input: { readonly [key in K]?: string | undefined },
  key: K,
  what: string,
  toMs: (text: string) => number | undefined = parsePositiveDurationMs,
): number | undefined {
  const text = input[key];
  if (text === undefined) return undefined;
  const value = toMs(text);
  if (value === undefined) throw invalidKey(what, key, text, 'a duration, e.g. "30s", "10m" or "2h"');
  return value;
}

type DocumentKey = 'spec' | 'services';
type DocumentFields = { readonly file?: string | undefined } & {
  readonly [key in DocumentKey]?: object | undefined;
};

/** The document that an input names with `file`, or carries under `key`. */
function documentOf(input: DocumentFields, key: DocumentKey, what: string): UserDocument | undefined {
  refuseTogether(input, [key, 'file'], what);
  const contents = input[key];
  return contents === undefined ? input.file : { name: `"${key}" in ${what}`, contents };
}

function requireDocument(input: DocumentFields, key: DocumentKey, what: string): UserDocument {
  const document = documentOf(input, key, what);
  if (document !== undefined) return document;
  throw invalidKey(what, key, undefined, `the contents of a ${key === 'spec' ? 'zone' : 'services'} file`);
}

/** Throws if more than one of the keys is set. */
function refuseTogether<I extends object>(input: I, keys: readonly (keyof I & string)[], what: string): void {
  const [first, second] = keys.filter((key) => input[key] !== undefined && input[key] !== false);
  if (second === undefined) return;
  // A document can be long, and can hold credentials that have not been checked yet.
  const value = typeof input[second] === 'object' ? '…' : input[second];
  throw invalidKey(what, second, value, `either "${first}" or "${second}", not both`);
}

const invalidKey = (what: string, path: string, value: unknown, expected: string): InvalidInput =>
  new InvalidInput(what, [{ path, value, expected }]);

type Defined<O> = { [K in keyof O]?: Exclude<O[K], undefined> };

/** Leaves out the keys whose value is undefined. */
const defined = <O extends object>(options: O): Defined<O> =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Defined<O>;
