/** What a director needs for `awsRoles`: the issuer of its tokens, and the admission webhook, `agents/aws-roles.ts`. */
import { z } from 'zod';
import { type Agent, type AgentSettings, nodeJsAgentExecStartLine } from './agent.ts';

export const AWS_ROLES_AGENT = 'aws-roles';
export const AWS_ROLES_WEBHOOK = { host: '127.0.0.1', port: 6445 } as const;

/** The names that EKS uses, for the annotations of service accounts and pods, and for the volume that the webhook adds. */
export const AWS_ANNOTATION_PREFIX = 'eks.amazonaws.com/';
export const AWS_TOKEN_VOLUME = 'aws-iam-token';

/** Whether the API server's command line lets the join agent choose the first issuer, which is the one that signs. */
export const takesTokenIssuer = (command: string): boolean =>
  /--service-account-issuer=(\S+)/.exec(command)?.[1] === '${ZW_TOKEN_ISSUER}';

/** What `takesTokenIssuer` asks of a unit, for error messages. */
export const UNIT_THAT_TAKES_TOKEN_ISSUER =
  'the flags --service-account-issuer and --api-audiences of the built-in recipe';

const schema = z.strictObject({});
const settings: AgentSettings<typeof schema> = {
  key: 'awsRoles',
  schema,
  of: ({ awsRoles }) => (awsRoles ? {} : undefined),
};

/** Whether a director's `machine.json` turns the agent on. */
export const hasAwsRoles = (config: object): boolean => Object.hasOwn(config, settings.key);

export const awsRolesAgent = {
  on: ['director'],
  onlyIfTold: true,
  first: true,
  program: 'agents/aws-roles.ts',
  settings,
  user: { name: 'kube' },
  unit: {
    description: 'Admission webhook that gives pods their AWS roles',
    // Until the webhook listens, the API server refuses pods that need a role.
    before: ['kube-apiserver.service'],
    type: 'notify',
    service: [
      'NotifyAccess=all',
      'Environment=NODE_OPTIONS=--max-old-space-size=128',
      nodeJsAgentExecStartLine(AWS_ROLES_AGENT),
      'Restart=always',
      'RestartSec=1',
      'OOMScoreAdjust=-900',
      'NoNewPrivileges=yes',
    ],
  },
} as const satisfies Agent;
