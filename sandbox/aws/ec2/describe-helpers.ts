/** Helpers shared by DescribeImages and DescribeSnapshots. */
import {
  AwsError,
  ec2Response,
  matchesPattern,
  type AwsResponse,
  type AwsCall,
  type DescribeFilter,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import type { XmlObject } from '../proxy/xml.ts';
import { SOURCE_IMAGE_OWNER, type Tags } from './images.ts';

export function matchesOwnerFilter(
  world: SimulatedAccount,
  ownerId: string,
  owners: readonly string[],
): boolean {
  if (owners.length === 0) return true;
  const alias: Readonly<Record<string, string>> = {
    self: world.accountId,
    amazon: SOURCE_IMAGE_OWNER,
    'aws-marketplace': '',
  };
  return owners.some((owner) => (alias[owner] ?? owner) === ownerId);
}

/** Whether a resource with these attributes and tags matches a Describe filter. */
export function matchesFilter(
  filter: DescribeFilter,
  attributes: Readonly<Record<string, string>>,
  tags: Tags,
): boolean {
  const { name, values } = filter;
  const matchesAny = (value: string | undefined): boolean =>
    value !== undefined && values.some((pattern) => matchesPattern(pattern, value));
  if (name.startsWith('tag:')) return matchesAny(tags[name.slice(4)]);
  if (name === 'tag-key') return Object.keys(tags).some(matchesAny);
  if (!(name in attributes)) throw new AwsError('InvalidParameterValue', `The filter '${name}' is invalid`);
  return matchesAny(attributes[name]);
}

/** Responds with the page selected by `NextToken` and `MaxResults`. */
export function paginatedResponse(call: AwsCall, set: string, items: readonly XmlObject[]): AwsResponse {
  const start = Number(call.params.get('NextToken') ?? '0');
  const end = start + Number(call.params.get('MaxResults') ?? items.length);
  const more = end < items.length ? { nextToken: String(end) } : {};
  return ec2Response(call, { [set]: { item: items.slice(start, end) }, ...more });
}

export const tagsXml = (tags: Tags): XmlObject => ({
  item: Object.entries(tags).map(([key, value]) => ({ key, value })),
});
