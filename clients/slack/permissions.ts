/** Checks Slack users against the policy, and looks up the members of the user groups that it names. */
import type { webApi } from '@slack/bolt';
import { ClientError } from '../../connections/errors.ts';
import { slackRetryAfterSeconds } from './channel.ts';
import { isListedInPolicy, hasPermission, permissionRefusal } from './policy.ts';
import type { Permission, SlackPolicy } from './policy.ts';

const GROUP_CACHE_MS = 60_000;
/** How long a failed lookup is remembered. Slack allows only about 20 lookups a minute. */
const FAILURE_CACHE_MS = 10_000;

interface GroupLookup {
  readonly members: Promise<readonly string[] | Error>;
  until: number;
}

export class SlackPermissions {
  readonly #policy: SlackPolicy;
  readonly #slack: webApi.WebClient;
  readonly #log: (line: string) => void;
  readonly #groups = new Map<string, GroupLookup>();

  /** @param slack must not retry failed calls, because a user is waiting */
  constructor(policy: SlackPolicy, slack: webApi.WebClient, log: (line: string) => void) {
    this.#policy = policy;
    this.#slack = slack;
    this.#log = log;
  }

  /** Throws a `ClientError`, which names the missing policy rule, if the user lacks the permission. */
  async mustBeAllowed(user: string, permission: Permission, type: string): Promise<void> {
    const grants = (groups: ReadonlySet<string>): boolean =>
      hasPermission(this.#policy, { user, groups }, permission, type);
    if (!(await this.#isGranted(user, grants))) throw permissionRefusal(user, permission, type);
  }

  /** @throws {ClientError} if no rule lists the user or one of their groups */
  async mustBeListed(user: string): Promise<void> {
    if (await this.#isGranted(user, (groups) => isListedInPolicy(this.#policy, { user, groups }))) return;
    throw new ClientError('refused', 'You may not use zonewright from Slack', {
      expectation: `a rule of the bot's policy that lists you (${user}) or a group of yours`,
    });
  }

  /**
   * Looks up only the groups that could grant the request, and none for a user whom a rule lists by id.
   *
   * @param grants whether the policy would grant the request if the user were in these groups
   * @throws {ClientError} if the answer depends on a group that cannot be read
   */
  async #isGranted(user: string, grants: (groups: ReadonlySet<string>) => boolean): Promise<boolean> {
    if (grants(new Set())) return true;
    const all = new Set(this.#policy.rules.flatMap(({ groups }) => groups));
    const lookups = [...all]
      .filter((group) => grants(new Set([group])))
      .map((group) => ({ group, members: this.#membersOf(group) }));
    let unreadable: ClientError | undefined;
    for (const { group, members } of lookups) {
      const found = await members;
      if (found instanceof Error) unreadable ??= unreadableGroup(user, group, found);
      else if (found.includes(user)) return true;
    }
    if (unreadable !== undefined) throw unreadable;
    return false;
  }

  #membersOf(usergroup: string): GroupLookup['members'] {
    const known = this.#groups.get(usergroup);
    if (known !== undefined && known.until > Date.now()) return known.members;
    const lookup: GroupLookup = {
      until: Date.now() + GROUP_CACHE_MS,
      members: this.#slack.usergroups.users.list({ usergroup }).then(
        ({ users = [] }) => users,
        (error: Error) => {
          const seconds = slackRetryAfterSeconds(error);
          lookup.until = Date.now() + (seconds === undefined ? FAILURE_CACHE_MS : seconds * 1_000);
          this.#log(`warning: Cannot read Slack user group "${usergroup}": ${error.message}`);
          return error;
        },
      ),
    };
    this.#groups.set(usergroup, lookup);
    return lookup.members;
  }
}

const unreadableGroup = (user: string, group: string, cause: Error): ClientError =>
  new ClientError('refused', `Cannot check your permission: Slack user group "${group}" cannot be read`, {
    cause,
    expectation: `a user group that exists and that the bot can read, or a rule of the bot's policy that lists you (${user})`,
  });
