/**
 * Clients up to 0.3.0 hash a plan with its step summaries. After rewording a summary, add a row that leads back to their
 * wording; `test/releases/plan-hashes.test.ts` fails until then.
 */
import type { PlannedStep } from '../plan.ts';

const RELEASED_WORDINGS: readonly (readonly [today: RegExp, released: string])[] = [
  [/^finding or creating the account's delegation set$/, 'looking for the delegation set of the account'],
  [/^creating DNS records for (\S+)$/, 'writing the name $1'],
  [/^creating DNS records for /, 'writing the names '],
  [/^pointing (director\.\S+) at /, 'leading $1 to '],
  [/^creating private DNS records for (\S+)$/, 'naming $1 in the private hosted zone'],
  [/^creating the service account signing key$/, 'making the key of service accounts'],
  [/^creating the (\S+) CA$/, 'making the $1 authority'],
  [/^creating the S3 gateway endpoint$/, 'giving the private subnets their way to S3'],
  [/^creating the (etcd|data) volume of /, 'creating the volume of $1 of '],
  [/^associating the Elastic IP of (\S+)$/, 'giving $1 its Elastic IP'],
  [/^registering (\S+) in service discovery$/, 'letting $1 into discovery'],
  [/^waiting for (\S+) to register with Kubernetes$/, 'waiting until Kubernetes knows $1'],
  [/ and making it schedulable$/, ' and letting it take work'],
  [/ to run its join script$/, ' to come with its token'],
  [/^stopping (\S+, which is kept)/, 'halting $1'],
  [/^copying the etcd snapshot to (\S+)$/, 'giving $1 the snapshot to start from'],
];

export function withReleasedSummary(step: PlannedStep): object {
  const wording = RELEASED_WORDINGS.find(([today]) => today.test(step.summary));
  return wording === undefined ? step : { ...step, summary: step.summary.replace(...wording) };
}
