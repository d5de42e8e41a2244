/** The Slack bot's authorization policy. Everything that the policy file does not allow is denied. */
import { existsSync, statSync } from 'node:fs';
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { ClientError } from '../../connections/errors.ts';
import { readFileUpToLimit } from '../../connections/read-limited.ts';

/**
 * The types that `start: ['*']` covers in a rule without `allowDestructive`: those that Slack has always offered, and those
 * that delete and overwrite nothing. A new type is left out until it is listed, so it cannot widen an existing rule unnoticed.
 */
const WILDCARD_TYPES: readonly OperationType[] = [
  'BakeAmi',
  'CheckDrift',
  'CreateZone',
  'EtcdBackupRestore',
  'LabelNode',
  'NodeJoin',
  'NodeRemove',
  'NodeReplace',
  'PromoteZone',
  'ProveBackup',
  'RecoverZone',
  'RecoveryDrill',
  'RollingServiceUpdate',
  'UpgradeZone',
];

const typeNames = Object.keys(operations);
const types = z
  .array(
    z.string().refine((name) => name === '*' || typeNames.includes(name), {
      error: `"*" or an operation type: ${typeNames.join(', ')}`,
    }),
  )
  .default([]);

const groupId = z.string().regex(/^S[A-Z0-9]+$/, 'id of a Slack user group, e.g. "S012AB3CD"');

const rule = z.strictObject({
  /** The Slack users that this rule applies to. They are given by id, because users can change their names. */
  users: z.array(z.string().regex(/^[UW][A-Z0-9]+$/, 'id of a Slack user, e.g. "U012AB3CD"')).default([]),
  groups: z.array(groupId).default([]),
  /** Operation types that these users may start. */
  start: types,
  /** Extends `"*"` in `start` to the destructive types, and allows options that delete data or replace a schedule. */
  allowDestructive: z.boolean().exactOptional(),
  /** Operation types that these users may pause, resume and abort, and whose questions they may answer. */
  decide: types,
});

export const policySchema = z.strictObject({
  /** The channel in which the bot posts one message per operation. */
  channel: z.string().regex(/^[CG][A-Z0-9]+$/, 'id of a Slack channel, e.g. "C012AB3CD"'),
  /** The user group to mention when an operation asks a question, makes no progress or fails. */
  mention: groupId.exactOptional(),
  /** Folder with the zone files, services files and recipes that commands may name. */
  files: z.string().min(1).exactOptional(),
  /** Folder with the recipes that commands may name. Default: `files`. */
  recipes: z.string().min(1).exactOptional(),
  rules: z.array(rule),
});
export type SlackPolicy = z.output<typeof policySchema>;
/** `start-destructive` is the permission to start a type with an option that deletes data or replaces a schedule. */
export type Permission = 'start' | 'start-destructive' | 'decide';

/**
 * @throws {ClientError} if the file does not exist
 * @throws {InvalidInput} if the file is invalid
 */
export function readSlackPolicy(file: string): SlackPolicy {
  if (!existsSync(file)) {
    throw new ClientError('usage', `Cannot read the policy of the Slack bot: "${file}" does not exist`);
  }
  const where = `the Slack policy "${file}"`;
  const policy = parse(policySchema, parseYaml(readFileUpToLimit(file), where, policySchema), where);
  if (policy.files !== undefined && statSync(policy.files, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new InvalidInput(where, [{ path: 'files', value: policy.files, expected: 'a folder that exists' }]);
  return policy;
}

/** True if a rule grants the permission to the user. `groups` holds the ids of the user's groups. */
export const hasPermission = (
  { rules }: SlackPolicy,
  { user, groups }: { readonly user: string; readonly groups: ReadonlySet<string> },
  permission: Permission,
  type: string,
): boolean =>
  rules.some(
    (one) =>
      (one.users.includes(user) || one.groups.some((group) => groups.has(group))) &&
      grants(one, permission, type),
  );

function grants(
  { start, decide, allowDestructive = false }: z.output<typeof rule>,
  permission: Permission,
  type: string,
): boolean {
  if (permission === 'decide') return decide.includes('*') || decide.includes(type);
  if (permission === 'start-destructive' && !allowDestructive) return false;
  return start.includes(type) || (start.includes('*') && (allowDestructive || !isDestructive(type)));
}

const isDestructive = (type: string): boolean =>
  typeNames.includes(type) && !WILDCARD_TYPES.includes(type as OperationType);

/** The error for a user who lacks a permission. It names the rule that would grant it. */
export function permissionRefusal(user: string, permission: Permission, type: string): ClientError {
  const wildcardNote = isDestructive(type) ? '; "*" covers it only with "allowDestructive: true"' : '';
  const [action, keys] = {
    start: [`start ${type}`, `"start: [${type}]"${wildcardNote}`],
    'start-destructive': [
      `start ${type} with an option that deletes data or replaces a schedule`,
      `"start: [${type}]" and "allowDestructive: true"`,
    ],
    decide: [`control ${type}`, `"decide: [${type}]"`],
  }[permission];
  return new ClientError('refused', `You may not ${action} from Slack`, {
    expectation: `a rule of the bot's policy that lists you (${user}) or a group of yours with ${keys}`,
  });
}

/** True if any rule lists the user or one of their groups, which grants read access. */
export const isListedInPolicy = (
  { rules }: SlackPolicy,
  { user, groups }: { readonly user: string; readonly groups: ReadonlySet<string> },
): boolean => rules.some((one) => one.users.includes(user) || one.groups.some((group) => groups.has(group)));
