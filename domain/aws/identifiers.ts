/** The syntax of AWS's ids and ARNs. */

export const ACCOUNT_ID = /^\d{12}$/;
export const AMI_ID = /^ami-[0-9a-f]+$/;
export const INSTANCE_ID = /^i-[0-9a-f]+$/;

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html */
export const BUCKET_NAME = /^(?!.*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;

/** The fields are undefined if the text is no ARN, such as the alias of a KMS key. */
export function parseArn(text: string): Record<'partition' | 'region' | 'accountId', string | undefined> {
  const [, partition, , region, accountId] = text.startsWith('arn:') ? text.split(':') : [];
  return { partition, region, accountId };
}
