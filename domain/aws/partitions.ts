import { nearestWord } from '../text/spelling.ts';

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

/** For a region that matches the pattern but names no compass direction, returns what was expected. */
export function regionSpellingProblem(region: string): string | undefined {
  const directions = 'central north south east west northeast northwest southeast southwest'.split(' ');
  const word = region.split('-').at(-2) ?? '';
  if (directions.includes(word)) return undefined;
  const meant = nearestWord(word, directions);
  return `an AWS region${meant === undefined ? ', e.g. "eu-central-1"' : `; did you mean "${region.replace(`-${word}-`, `-${meant}-`)}"?`}`;
}

/** The partition in a region's ARNs. https://docs.aws.amazon.com/IAM/latest/UserGuide/reference-arns.html */
export const partitionOf = (region: string): string =>
  Object.entries(PARTITIONS).find(([, regions]) => regions.test(region))?.[0] ?? 'aws';

/** EC2's service principal in trust policies. Its suffix can differ from that of the endpoint. */
export const ec2Principal = (region: string): string =>
  partitionOf(region) === 'aws-cn' ? 'ec2.amazonaws.com.cn' : 'ec2.amazonaws.com';

const ENDPOINT_SUFFIXES: Readonly<Record<string, string>> = {
  'aws-cn': 'amazonaws.com.cn',
  'aws-eusc': 'amazonaws.eu',
  'aws-iso': 'c2s.ic.gov',
  'aws-iso-b': 'sc2s.sgov.gov',
  'aws-iso-e': 'cloud.adc-e.uk',
  'aws-iso-f': 'csp.hci.ic.gov',
};

/** The DNS suffix of a region's service endpoints. */
export const endpointSuffixOf = (region: string): string =>
  ENDPOINT_SUFFIXES[partitionOf(region)] ?? 'amazonaws.com';
