/** Gives the Slack bot its tokens, its policy and an IAM role of its own. The machine's role cannot read a zone. */
import { parseArn } from '../../../domain/aws/identifiers.ts';
import { slackRoleArn, iamNamingOf } from '../../../domain/aws/account-names.ts';
import { personWithArn } from '../../../domain/access.ts';
import {
  type ServerSettings,
  sharedContextOf,
  type SharedContext,
} from '../../../domain/control-plane/installation.ts';
import type { ProcessStatus } from '../../serve/supervised-process.ts';

export const SLACK_HEALTH_PORT = 9467;
const PROFILE = 'slack';
const BOT = 'control-plane-slack-bot';

function roleArnOf({ aws }: SharedContext): string {
  const { accountId = '' } = parseArn(aws.permissionsBoundary ?? '');
  return slackRoleArn({ ...iamNamingOf(aws), accountId });
}

/** Under an approval policy, the bot must be listed to vouch for Slack users. */
export function withSlackBot(context: SharedContext): SharedContext {
  const { people = {}, approvals } = context;
  if (approvals === undefined) return context;
  const aws = roleArnOf(context);
  const { person = BOT } = personWithArn(people, aws) ?? {};
  const { bots = [], users = {} } = approvals.slack ?? {};
  return {
    ...context,
    people: { [person]: { aws, may: 'none' }, ...people },
    approvals: { ...approvals, slack: { bots: [...new Set([...bots, person])], users } },
  };
}

/** Returns variables for `serve`, which passes the tokens and the profile on to the bot. @param write returns the file's path */
export function slackEnvironment(
  settings: ServerSettings,
  write: (name: string, text: string) => string,
): NodeJS.ProcessEnv {
  const { slack } = settings;
  if (slack === undefined) return {};
  const profile = `[profile ${PROFILE}]
role_arn = ${roleArnOf(sharedContextOf(settings))}
role_session_name = ${BOT}
credential_source = Ec2InstanceMetadata
`;
  return {
    SLACK_BOT_TOKEN: slack.botToken,
    SLACK_APP_TOKEN: slack.appToken,
    ZONEWRIGHT_SLACK_POLICY: write('.slack/policy.json', JSON.stringify(slack.policy)),
    ZONEWRIGHT_SLACK_PORT: String(SLACK_HEALTH_PORT),
    ZONEWRIGHT_SLACK_AWS_PROFILE: PROFILE,
    AWS_CONFIG_FILE: write('.slack/aws-config', profile),
  };
}

export async function slackWarnings({ state }: ProcessStatus): Promise<string[]> {
  // A bot that `serve.env` starts has no health check on this port.
  const isConnected =
    state === 'ready' &&
    (await fetch(`http://127.0.0.1:${SLACK_HEALTH_PORT}/healthz`, {
      signal: AbortSignal.timeout(5_000),
    }).then(
      ({ ok }) => ok,
      () => true,
    ));
  return isConnected
    ? []
    : [
        'the Slack bot is not connected; "zonewright control-plane logs" says why, and "zonewright control-plane slack" takes new tokens',
      ];
}
