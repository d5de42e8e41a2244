/** Advice for the AWS errors that a user can fix. Any other error needs a change to the code. */

/** The suffix that the AWS SDK adds to the error codes of some services. */
const SUFFIX = /Exception$/;

/** The error code as AWS writes it: `DeleteConflict`, even if the SDK says `DeleteConflictException`. */
export const awsErrorCode = (name: string): string => name.replace(SUFFIX, '');

/** Advice by AWS error code; the first match applies. If a code has several meanings, the message must match too. */
const REMEDIES: readonly (readonly [code: RegExp, remedy: string, words?: RegExp])[] = [
  [
    /^InvalidParameterCombination$/,
    "The account is on AWS's free plan, which starts only a few small instance types: upgrade it to the paid plan",
    /Free Tier/i,
  ],
  [
    /^OperationNotPermitted$/,
    'AWS blocks load balancers in many new accounts: ask AWS Support to lift that, or leave load balancers out of the zone file',
    /does not support creating load balancers/i,
  ],
  [
    /^(Vcpu|Instance)LimitExceeded$/,
    'Request more vCPUs in Service Quotas (Amazon EC2, running on-demand instances), or use smaller instance types',
  ],
  [
    /^MaxSpotInstanceCountExceeded$/,
    'Request more vCPUs in Service Quotas (Amazon EC2, spot instance requests), or allow "spot.onDemandFallback"',
  ],
  [
    /^(SpotMaxPriceTooLow|UnfulfillableCapacity)$/,
    'AWS has no spot capacity there right now: wait a few minutes, add "spot.instanceTypes", or allow "spot.onDemandFallback"',
  ],
  [
    /^AuthFailure\.ServiceLinkedRoleCreationNotPermitted$/,
    'Run "aws iam create-service-linked-role --aws-service-name spot.amazonaws.com" as an administrator',
  ],
  // Request, concurrency, tag and filter limits are excluded: they apply to a single request, or are transient.
  [
    /^(?!Request|Concurrent|Tag|Filter).*(LimitExceeded|LimitsExceeded)$|^TooManyHostedZones$|^DelegationSetNotAvailable$/,
    'Request an increase in Service Quotas, or remove what is no longer needed',
  ],
  [/^PendingVerification$/, 'AWS is still verifying the account, which can take hours: wait for its email'],
  [
    /^(Blocked|OptInRequired)$/,
    'The account cannot be used yet: read the message from AWS Support to its owner',
  ],
  [
    /^(Server\.)?Insufficient(Instance|Host|Address)?Capacity$/,
    'AWS has no capacity there right now: wait a few minutes, or use another instance type or availability zone',
  ],
  [
    /^Client\.(InternalError|InvalidKMSKey\.\w+)$/,
    'EC2 cannot use the KMS key that encrypts the volumes: check its state and its policy',
  ],
  [
    /^KMS\.(NotFound|Disabled|KMSInvalidState)$/,
    'S3 cannot use the KMS key that encrypts the object: check that the key exists and is enabled',
  ],
  [
    /^ConflictingDomainExists$/,
    'If a parent domain has one of the same name servers, roll back and draw new ones with "aws route53 create-reusable-delegation-set --caller-reference zonewright-<account>-2"',
  ],
  [/^Unsupported$/, 'Use an instance type that this availability zone offers'],
  [/^InsufficientFreeAddressesInSubnet$/, 'The subnet is full: remove machines that are no longer needed'],
  [
    /^OperationNotPermitted$/,
    'Turn off its termination or deletion protection (an attribute of the AWS resource)',
  ],
  [/^RequestTimeTooSkewed$/, 'Correct the clock of the computer that sent the request'],
  [
    /^(UnauthorizedOperation|AccessDenied|AuthFailure|RequestExpired|ExpiredToken|InvalidToken|InvalidClientTokenId|InvalidAccessKeyId|UnrecognizedClient|SignatureDoesNotMatch|MissingAuthenticationToken)$/,
    'Use valid credentials that have this permission',
  ],
];

/** Returns advice for an AWS error, as one sentence without a full stop; `undefined` if the user cannot fix it. */
export const awsErrorRemedy = (code: string, message = ''): string | undefined =>
  REMEDIES.find(([codes, , words]) => codes.test(awsErrorCode(code)) && (words?.test(message) ?? true))?.[1];

/** Appends the remedy, if there is one, to an error message. */
export function withRemedy(errorText: string, code: string): string {
  const remedy = awsErrorRemedy(code, errorText);
  return remedy === undefined ? errorText : `${errorText.replace(/[.\s]+$/, '')}. ${remedy}, then try again.`;
}
