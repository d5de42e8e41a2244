/** What AWS means by what it answers. `test/aws-answers.jsonl` has answers, and where each was seen. */
import { answerCode, remedyOf } from '../../../domain/failures/remedies.ts';

export type Meaning =
  /** There are too many requests of this kind. */
  | 'slower'
  /** AWS could not answer: the same request may succeed. */
  | 'retry'
  /** Not at this moment: something else has to go or to appear first. */
  | 'wait'
  /** There is no such thing, or none that is seen yet. */
  | 'gone'
  /** There is such a thing: made by an earlier attempt, or somebody else's. */
  | 'there'
  /** A person can mend it. */
  | 'ask'
  /** The request will be refused again, whatever anybody does. */
  | 'final';

export interface AwsAnswer extends Error {
  readonly $metadata: { readonly httpStatusCode?: number };
}

type Rule = readonly [Meaning, code: RegExp, words?: RegExp];

/** The first that fits. A few codes say several things, and only their words tell which: those come first. */
const RULES: readonly Rule[] = [
  ['gone', /^InvalidAMIID\.Unavailable$/, /no longer available/],
  ['wait', /^InvalidAMIID\.Unavailable$/],
  ['there', /^InvalidChangeBatch$/, /already exists/],
  ['gone', /^InvalidChangeBatch$/, /not found/],
  ['gone', /^InvalidSubnet$/, /not found/],
  // IAM is eventually consistent: EC2 does not see a new profile for some seconds, nor IAM itself a new role.
  ['wait', /^InvalidParameterValue$/, /instance ?profile/i],
  ['wait', /^MalformedPolicyDocument$/, /Invalid principal/],
  ['there', /^LimitExceeded$/, /InstanceSessionsPerInstanceProfile/],
  ['wait', /^InvalidParameterValue$/, /not in state|currently in use/],
  ['wait', /^InvalidInstanceID$/, /pending instance/],
  // An address that a deleted NAT gateway has just let go of.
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
  ['gone', /NotFound|NoSuch|^InvalidAssociationID|^404$|^Gateway\.NotAttached$/],
  [
    'there',
    /Already(Exists|Created|Associated|OwnedByYou)|Duplicate|^(PreconditionFailed|ConditionalRequestConflict|InvalidSubnet\.Conflict)$/,
  ],
];

export const isAnswer = (error: unknown): error is AwsAnswer =>
  error instanceof Error && '$metadata' in error;

export function meaningOf({ name, message, $metadata }: AwsAnswer): Meaning {
  const code = answerCode(name);
  const rule = RULES.find(([, codes, words]) => codes.test(code) && (words?.test(message) ?? true));
  if (rule) return rule[0];
  if (remedyOf(code, message) !== undefined) return 'ask';
  return ($metadata.httpStatusCode ?? 0) >= 500 ? 'retry' : 'final';
}
