/** The Slack bot's authorization policy. Everything that the policy file does not allow is denied. */
import { existsSync } from 'node:fs';
import { z } from 'zod';
import { deprecatedPolicyKeys, policyDeprecationNotes } from '../../domain/deprecated-keys.ts';
import { operations } from '../../domain/operations.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { printDeprecationWarning } from '../../connections/deprecation.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { readFileUpToLimit } from '../../connections/read-limited.ts';

const typeNames = Object.keys(operations);
const types = z
  .array(
    z.string().refine((name) => name === '*' || typeNames.includes(name), {
      error: `"*" or an operation type: ${typeNames.join(', ')}`,
    }),
  )
  .default([]);

const rule = z.strictObject({
  /** The Slack users that this rule applies to. They are given by id, because users can change their names. */
  users: z.array(z.string().regex(/^[UW][A-Z0-9]+$/, 'id of a Slack user, e.g. "U012AB3CD"')).default([]),
  groups: z.array(z.string().regex(/^S[A-Z0-9]+$/, 'id of a Slack user group, e.g. "S012AB3CD"')).default([]),
  /** Operation types that these users may start. */
  start: types,
  /** Operation types that these users may pause, resume and abort, and whose questions they may answer. */
  decide: types,
});

export const policySchema = z.strictObject({
  /** The channel in which the bot posts one message per operation. */
  channel: z.string().regex(/^[CG][A-Z0-9]+$/, 'id of a Slack channel, e.g. "C012AB3CD"'),
  /** Folder that contains the recipes available to `image bake`. */
  recipes: z.string().min(1).exactOptional(),
  rules: z.array(rule),
  ...deprecatedPolicyKeys,
});
export type SlackPolicy = z.output<typeof policySchema>;
export type Permission = 'start' | 'decide';

/**
 * @throws {ClientError} if the file does not exist
 * @throws {InvalidInput} if the file is invalid
 */
export function readSlackPolicy(file: string): SlackPolicy {
  if (!existsSync(file)) {
    throw new ClientError(EXIT.usage, `Cannot read the policy of the Slack bot: "${file}" does not exist`);
  }
  const where = `the Slack policy "${file}"`;
  const policy = parse(policySchema, parseYaml(readFileUpToLimit(file), where, policySchema), where);
  for (const note of policyDeprecationNotes(policy)) printDeprecationWarning(note);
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
      (one[permission].includes('*') || one[permission].includes(type)),
  );

/** True if any rule lists the user or one of their groups, which grants read access. */
export const isListedInPolicy = (
  { rules }: SlackPolicy,
  { user, groups }: { readonly user: string; readonly groups: ReadonlySet<string> },
): boolean => rules.some((one) => one.users.includes(user) || one.groups.some((group) => groups.has(group)));
