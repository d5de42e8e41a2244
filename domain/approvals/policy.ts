/** The context key `approvals`: who may start and approve which operations, and which need a second person. */
import { z } from 'zod';
import { nearestWord } from '../text/spelling.ts';
import { zoneNameSchema } from '../zone/spec/zone-names.ts';
import { OPERATION_TYPE_NAMES } from './scope.ts';
import { SERVICE_NAME } from '../discovery/keys.ts';

/** What a policy can allow without a proof. Starting an operation and approving a plan always need one. */
export const UNSIGNED_ACTIONS = ['pause', 'resume', 'abort', 'roll-back', 'retry', 'reject'] as const;

function expectedType(given: unknown): string {
  const nearest = nearestWord(String(given), OPERATION_TYPE_NAMES);
  const hint =
    nearest === undefined ? `: ${OPERATION_TYPE_NAMES.join(', ')}` : `; did you mean "${nearest}"?`;
  return `"*" or an operation type${hint}`;
}

const types = z.array(z.enum(['*', ...OPERATION_TYPE_NAMES], { error: ({ input }) => expectedType(input) }));
const zones = z.array(zoneNameSchema).min(1).exactOptional();
const names = z
  .array(z.string().regex(SERVICE_NAME, 'a name as "zonewright service list" prints it, without wildcards'))
  .min(1)
  .exactOptional();

const ruleSchema = z.strictObject({
  who: z.array(z.string()).min(1).meta({
    description:
      'The users to whom this rule applies: names under "people", or Slack users as "slack:U012AB3CD".',
  }),
  start: types.default([]).meta({ description: 'The operation types that they may start, or "*" for all.' }),
  approve: types.default([]).meta({
    description:
      'The operation types whose plans they may approve and whose questions they may answer, or "*" for all.',
  }),
  zones: zones.meta({ description: 'The zones in which this rule applies. Default: all.' }),
  services: names.meta({
    description:
      'Confines the rule to releases of these services that gain no further access. Default: not confined.',
  }),
  applications: names.meta({
    description:
      'Like "services", for all services and Kubernetes objects of these applications. Default: not confined.',
  }),
  imagesOnly: z.boolean().exactOptional().meta({
    description:
      'With "services" or "applications": allow only a change of container images. Default: false.',
  }),
});
export type ApprovalRule = z.output<typeof ruleSchema>;

const secondPersonSchema = z.strictObject({
  operations: types
    .min(1)
    .meta({ description: 'The operation types that need a second person, or "*" for all.' }),
  zones: zones.meta({ description: 'The zones in which they need one. Default: all.' }),
});

export const approvalPolicySchema = z.strictObject({
  rules: z
    .array(ruleSchema)
    .meta({ description: 'What users may do. Anything that no rule allows is refused.' }),
  secondPerson: z.array(secondPersonSchema).default([]).meta({
    description: 'Operations that must be approved by a user other than the one who started them.',
  }),
  slack: z
    .strictObject({
      bots: z.array(z.string()).default([]).meta({
        description:
          'The names under "people" of the Slack bots that may vouch for Slack users. Default: only the bot of an installed control plane.',
      }),
      users: z
        .record(z.string().regex(/^[UW][A-Z0-9]+$/, 'the id of a Slack user, e.g. "U012AB3CD"'), z.string())
        .default({})
        .meta({
          description:
            'Maps the id of a Slack user to a name under "people". The two then count as one user, with the same permissions.',
        }),
    })
    .exactOptional()
    .meta({ description: 'How Slack users are identified. Default: requests from Slack count as unsigned.' }),
  emergencyAccess: z.boolean().exactOptional().meta({
    description:
      'Whether a cluster-admin with the AWS credentials of an administrator gets kubectl and SSH while the control plane does not answer. Default: true.',
  }),
  unsigned: z.array(z.enum(UNSIGNED_ACTIONS)).default(['pause', 'abort', 'roll-back']).meta({
    description: 'What an unsigned signal or update may do, such as one sent from the Temporal UI.',
  }),
});

export interface ApprovalPolicy extends z.output<typeof approvalPolicySchema> {
  /** The ARN of each person. The `workflows` worker adds them from `people`. */
  readonly identities?: Readonly<Record<string, string>>;
  /** The people who are `cluster-admin`, from `people` too. */
  readonly administrators?: readonly string[];
}
