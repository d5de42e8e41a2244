/** Checks Slack users against the policy, and looks up the members of the user groups that it names. */
import type { webApi } from '@slack/bolt';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { isListedInPolicy, hasPermission, permissionRefusal } from './policy.ts';
import type { Permission, SlackPolicy } from './policy.ts';

const GROUP_CACHE_MS = 60_000;

export class SlackPermissions {
  readonly #policy: SlackPolicy;
  readonly #slack: webApi.WebClient;
  readonly #groups = new Map<string, { readonly members: ReadonlySet<string>; readonly until: number }>();

  constructor(policy: SlackPolicy, slack: webApi.WebClient) {
    this.#policy = policy;
    this.#slack = slack;
  }

  /** Throws a `ClientError`, which names the missing policy rule, if the user lacks the permission. */
  async mustBeAllowed(user: string, permission: Permission, type: string): Promise<void> {
    const person = { user, groups: await this.#groupsOf(user) };
    if (hasPermission(this.#policy, person, permission, type)) return;
    throw permissionRefusal(user, permission, type);
  }

  /** @throws {ClientError} if no rule lists the user or one of their groups */
  async mustBeListed(user: string): Promise<void> {
    if (isListedInPolicy(this.#policy, { user, groups: await this.#groupsOf(user) })) return;
    throw new ClientError(EXIT.refused, 'You may not use zonewright from Slack', {
      expectation: `a rule of the bot's policy that lists you (${user}) or a group of yours`,
    });
  }

  /** The user's groups, among those that the policy names. */
  async #groupsOf(user: string): Promise<ReadonlySet<string>> {
    const names = [...new Set(this.#policy.rules.flatMap(({ groups }) => groups))];
    const members = await Promise.all(names.map((group) => this.#membersOf(group)));
    return new Set(names.filter((_, at) => members[at]?.has(user)));
  }

  async #membersOf(usergroup: string): Promise<ReadonlySet<string>> {
    const known = this.#groups.get(usergroup);
    if (known !== undefined && known.until > Date.now()) return known.members;
    const { users = [] } = await this.#slack.usergroups.users.list({ usergroup });
    const members = new Set(users);
    this.#groups.set(usergroup, { members, until: Date.now() + GROUP_CACHE_MS });
    return members;
  }
}
