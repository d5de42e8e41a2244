/** The parts of an IAM policy document that zonewright writes. */

export interface PolicyResourceScope {
  readonly Resource: readonly string[];
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, readonly string[] | string>>>>;
}

export interface PolicyStatement extends PolicyResourceScope {
  readonly Effect: 'Allow' | 'Deny';
  readonly Action: readonly string[];
}

export interface Policy {
  readonly Version: '2012-10-17';
  readonly Statement: readonly PolicyStatement[];
}
