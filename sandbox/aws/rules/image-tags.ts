/**
 * Handles tags on images and snapshots, which the proxy stores, and merges them with the emulator's tags.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateTags.html
 */
import {
  AwsError,
  deleteParams,
  ec2Response,
  parseDescribeFilters,
  parseListParameter,
  matchesPattern,
  parseStructListParameter,
  type AwsResponse,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import { ec2ResourceKindOfId } from '../proxy/kinds.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, type XmlObject } from '../proxy/xml.ts';

export function amiTagEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'image-tags',
    actions: ['ec2:CreateTags', 'ec2:DeleteTags', 'ec2:DescribeTags'],
    apply: (call, next) =>
      call.action === 'DescribeTags' ? describe(world, call, next) : change(world, call, next),
  };
}

async function change(world: SimulatedAccount, call: AwsCall, next: NextHandler): Promise<AwsResponse> {
  const ids = parseListParameter(call.params, 'ResourceId');
  const own = ids.filter((id) => /^(ami|snap)-/.test(id));
  if (own.length === 0) return next(call);
  const tagged = own.map((id) => {
    const found = world.images.image(id) ?? world.images.snapshot(id);
    if (found !== undefined) return found;
    throw new AwsError(ec2ResourceKindOfId(id)?.notFound ?? 'InvalidID', `The ID '${id}' does not exist`);
  });
  for (const resource of tagged) {
    for (const tag of parseStructListParameter(call.params, 'Tag')) {
      const key = tag.get('Key') ?? '';
      const value = tag.get('Value');
      if (call.action === 'CreateTags') resource.tags[key] = value ?? '';
      // DeleteTags ignores the tag's value unless the request specifies one.
      else if (value === undefined || resource.tags[key] === value) delete resource.tags[key];
    }
  }
  world.images.save();
  const others = ids.filter((id) => !own.includes(id));
  if (others.length === 0) return ec2Response(call, { return: 'true' });
  deleteParams(call.params, 'ResourceId');
  others.forEach((id, i) => call.params.set(`ResourceId.${i + 1}`, id));
  return next(call);
}

async function describe(world: SimulatedAccount, call: AwsCall, next: NextHandler): Promise<AwsResponse> {
  const filters = parseDescribeFilters(call.params);
  const answer = await next(call);
  const own: XmlObject[] = [];
  for (const [resourceType, list] of [
    ['image', world.images.images],
    ['snapshot', world.images.snapshots],
  ] as const) {
    for (const { id, tags, ownerId } of list) {
      if (ownerId !== world.accountId) continue;
      for (const [key, value] of Object.entries(tags)) own.push({ resourceId: id, resourceType, key, value });
    }
  }
  const matching = own.filter((tag) =>
    filters.every((filter) => filter.values.some((pattern) => matchesTagFilter(filter.name, pattern, tag))),
  );
  const fields = answer.document!.fields;
  // The emulator uses nonstandard names for some resource types.
  const others = xmlItems(fields, 'tagSet').map((tag) => {
    const kind = ec2ResourceKindOfId(String(tag['resourceId']));
    return kind === undefined ? tag : { ...tag, resourceType: kind.resourceType };
  });
  fields['tagSet'] = { item: [...others, ...matching] };
  return answer;
}

function matchesTagFilter(name: string, pattern: string, tag: XmlObject): boolean {
  const names: Readonly<Record<string, string>> = {
    'resource-id': 'resourceId',
    'resource-type': 'resourceType',
    key: 'key',
    value: 'value',
  };
  if (name.startsWith('tag:'))
    return tag['key'] === name.slice(4) && matchesPattern(pattern, String(tag['value']));
  return matchesPattern(pattern, String(tag[names[name] ?? '']));
}
