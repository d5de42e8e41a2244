/** What a person can do about an answer of AWS. Where nothing stands here, only other code could mend it. */

/** SDKs name some errors of some services with this at the end; AWS itself and other services do not. */
const SUFFIX = /Exception$/;

/** The code of an answer as AWS writes it: `DeleteConflict`, also where the SDK says `DeleteConflictException`. */
export const answerCode = (name: string): string => name.replace(SUFFIX, '');

/** The first that fits. A code that has several meanings is told apart by the words of its message. */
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
    'Ask for more vCPUs in Service Quotas (Amazon EC2, running on-demand instances), or take smaller machines',
  ],
  // These four are about one request, or pass by themselves.
  [
    /^(?!Request|Concurrent|Tag|Filter).*(LimitExceeded|LimitsExceeded)$|^TooManyHostedZones$|^DelegationSetNotAvailable$/,
    'Ask for more in Service Quotas, or remove what is no longer needed',
  ],
  [
    /^PendingVerification$/,
    'AWS is still checking the account, which takes minutes, at times hours: wait for its mail',
  ],
  [
    /^(Blocked|OptInRequired)$/,
    'The account cannot be used yet: look at what AWS Support wrote to its owner',
  ],
  [
    /^(Server\.)?Insufficient(Instance|Host|Address)?Capacity$/,
    'AWS has none left there at this moment: wait some minutes, or take another type or availability zone',
  ],
  [
    /^Client\.(InternalError|InvalidKMSKey\.\w+)$/,
    'EC2 cannot use the KMS key that volumes are encrypted with: look at its state and its policy',
  ],
  [/^Unsupported$/, 'Take an instance type that this availability zone has'],
  [/^InsufficientFreeAddressesInSubnet$/, 'The subnet is full: remove machines that are no longer needed'],
  [/^OperationNotPermitted$/, 'Turn off its termination or deletion protection'],
  [/^RequestTimeTooSkewed$/, 'Set the clock of the computer that asks'],
  [
    /^(UnauthorizedOperation|AccessDenied|AuthFailure|RequestExpired|ExpiredToken|InvalidToken|InvalidClientTokenId|InvalidAccessKeyId|UnrecognizedClient|SignatureDoesNotMatch|MissingAuthenticationToken)$/,
    'Use credentials that are valid and may do this',
  ],
];

/** One sentence without its full stop; undefined where a person can do nothing. */
export const remedyOf = (code: string, message = ''): string | undefined =>
  REMEDIES.find(([codes, , words]) => codes.test(answerCode(code)) && (words?.test(message) ?? true))?.[1];

/** What was said, and what a person can do about it. */
export function withRemedy(said: string, code: string): string {
  const remedy = remedyOf(code, said);
  return remedy === undefined ? said : `${said.replace(/[.\s]+$/, '')}. ${remedy}, then try again.`;
}
