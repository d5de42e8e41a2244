/** Who may do what from Slack. Nobody may do anything but those whom the policy file lists. */
import { existsSync } from 'node:fs';
import { z } from 'zod';
import { deprecatedPolicyKeys, policyNotes } from '../../domain/deprecated-keys.ts';
import { operations } from '../../domain/operations.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { noteDeprecated } from '../../connections/deprecation.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { readLimited } from '../../connections/read-limited.ts';

const typeNames = Object.keys(operations);
const types = z
  .array(
    z.string().refine((name) => name === '*' || typeNames.includes(name), {
      error: `"*" or a type of operation: ${typeNames.join(', ')}`,
    }),
  )
  .default([]);

const rule = z.strictObject({
  /** Ids, not names: names can be changed by those who bear them. */
  users: z.array(z.string().regex(/^[UW][A-Z0-9]+$/, 'id of a Slack user, e.g. "U012AB3CD"')).default([]),
  groups: z.array(z.string().regex(/^S[A-Z0-9]+$/, 'id of a Slack user group, e.g. "S012AB3CD"')).default([]),
  /** Types of operations that they may start. */
  start: types,
  /** Types of operations whose questions they may answer, and which they may pause, resume and abort. */
  decide: types,
});

export const policySchema = z.strictObject({
  /** Where every operation has its message. */
  channel: z.string().regex(/^[CG][A-Z0-9]+$/, 'id of a Slack channel, e.g. "C012AB3CD"'),
  /** Folder of the recipes that `image bake` may name. */
  recipes: z.string().min(1).exactOptional(),
  rules: z.array(rule),
  ...deprecatedPolicyKeys,
});
export type SlackPolicy = z.output<typeof policySchema>;
export type Permission = 'start' | 'decide';

/**
 * @throws {ClientError} when there is no such file
 * @throws {InvalidInput} with path, value and what is expected
 */
export function readPolicy(file: string): SlackPolicy {
  if (!existsSync(file)) {
    throw new ClientError(EXIT.usage, `Cannot read the policy of the Slack bot: there is no "${file}"`);
  }
  const where = `the Slack policy "${file}"`;
  const policy = parse(policySchema, parseYaml(readLimited(file), where, policySchema), where);
  for (const note of policyNotes(policy)) noteDeprecated(note);
  return policy;
}

/** True where one of the rules lets this person do it. `groups` are the ids of the groups they are a member of. */
export const mayDo = (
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

/** True where any rule names them: they may look. */
export const isListed = (
  { rules }: SlackPolicy,
  { user, groups }: { readonly user: string; readonly groups: ReadonlySet<string> },
): boolean => rules.some((one) => one.users.includes(user) || one.groups.some((group) => groups.has(group)));
