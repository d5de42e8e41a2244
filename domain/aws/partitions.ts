/**
 * AWS partitions and their region patterns, from `partitions.json` of the AWS SDKs. A region belongs to the first
 * partition that matches, so new regions need no change here.
 */
const PARTITIONS = {
  'aws-cn': /^cn-\w+-\d+$/,
  'aws-eusc': /^eusc-de-\w+-\d+$/,
  'aws-iso': /^us-iso-\w+-\d+$/,
  'aws-iso-b': /^us-isob-\w+-\d+$/,
  'aws-iso-e': /^eu-isoe-\w+-\d+$/,
  'aws-iso-f': /^us-isof-\w+-\d+$/,
  'aws-us-gov': /^us-gov-\w+-\d+$/,
  aws: /^(us|eu|ap|sa|ca|me|af|il|mx)-\w+-\d+$/,
} as const;

/** Matches a region name of any partition. */
export const REGION_PATTERN = new RegExp(
  Object.values(PARTITIONS)
    .map(({ source }) => source)
    .join('|'),
);

/** The partition in a region's ARNs. https://docs.aws.amazon.com/IAM/latest/UserGuide/reference-arns.html */
export const partitionOf = (region: string): string =>
  Object.entries(PARTITIONS).find(([, regions]) => regions.test(region))?.[0] ?? 'aws';

/** EC2's service principal in trust policies. Its suffix can differ from that of the endpoint. */
export const ec2Principal = (region: string): string =>
  partitionOf(region) === 'aws-cn' ? 'ec2.amazonaws.com.cn' : 'ec2.amazonaws.com';
