/** Classifies AWS errors. `test/aws-answers.jsonl` lists sample errors and the source of each. */
import { awsErrorCode, awsErrorRemedy } from '../../../domain/failures/remedies.ts';

export type AwsErrorClass =
  /** The request was throttled. */
  | 'slower'
  /** A transient server error: the same request may succeed. */
  | 'retry'
  /** Another resource must be created or deleted first. */
  | 'wait'
  /** The resource does not exist, or is not visible yet. */
  | 'gone'
  /** The resource already exists: created by an earlier attempt, or by another owner. */
  | 'there'
  /** An operator can fix the cause, such as a quota or a missing permission. */
  | 'ask'
  /** The request can never succeed. */
  | 'final';

export interface AwsServiceError extends Error {
  readonly $metadata: { readonly httpStatusCode?: number };
}

type Rule = readonly [AwsErrorClass, code: RegExp, message?: RegExp];

/**
 * Maps AWS error codes to error classes; the first matching rule wins. Some codes are ambiguous without their message,
 * so the rules that also match the message come first.
 */
const RULES: readonly Rule[] = [
  ['gone', /^InvalidAMIID\.Unavailable$/, /no longer available/],
  ['wait', /^InvalidAMIID\.Unavailable$/],
  ['there', /^InvalidChangeBatch$/, /already exists/],
  ['gone', /^InvalidChangeBatch$/, /not found/],
  ['gone', /^InvalidSubnet$/, /not found/],
  // IAM is eventually consistent: for a few seconds EC2 does not see a new profile, and IAM does not see a new role.
  ['wait', /^InvalidParameterValue$/, /instance ?profile/i],
  ['wait', /^MalformedPolicyDocument$/, /Invalid principal/],
  ['there', /^LimitExceeded$/, /InstanceSessionsPerInstanceProfile/],
  ['wait', /^InvalidParameterValue$/, /not in state|currently in use/],
  ['wait', /^InvalidInstanceID$/, /pending instance/],
  // EC2 returns this for an Elastic IP address that a deleted NAT gateway has only just released.
  ['wait', /^AuthFailure$/, /permission to access the specified resource/],

  [
    'slower',
    /^(RequestLimitExceeded|Throttling|Throttled|TooManyRequests|PriorRequestNotComplete|SlowDown)$/,
  ],
  ['retry', /^RequestTimeout$/],
  [
    'wait',
    /^(DependencyViolation|DeleteConflict|ConcurrentModification|EntityTemporarilyUnmodifiable|OperationAborted|HostedZoneNotEmpty)$/,
  ],
  ['wait', /InUse$|^Incorrect(Instance)?State$|^Concurrent|^SnapshotCreationPerVolumeRateExceeded$/],
  // S3 passes on the errors of an object's KMS key. The object itself may well exist.
  ['ask', /^KMS\.(NotFound|Disabled|KMSInvalidState)$/],
  ['gone', /NotFound|NoSuch|^InvalidAssociationID|^404$|^Gateway\.NotAttached$/],
  [
    'there',
    /Already(Exists|Created|Associated|OwnedByYou)|Duplicate|^(PreconditionFailed|ConditionalRequestConflict|InvalidSubnet\.Conflict)$/,
  ],
];

export const isAwsServiceError = (error: unknown): error is AwsServiceError =>
  error instanceof Error && '$metadata' in error;

export function classifyAwsError({ name, message, $metadata }: AwsServiceError): AwsErrorClass {
  const code = awsErrorCode(name);
  const rule = RULES.find(([, codes, messages]) => codes.test(code) && (messages?.test(message) ?? true));
  if (rule) return rule[0];
  if (awsErrorRemedy(code, message) !== undefined) return 'ask';
  return ($metadata.httpStatusCode ?? 0) >= 500 ? 'retry' : 'final';
}
