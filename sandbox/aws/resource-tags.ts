/** Tags of what a call names, as conditions of policies see them. */
import { balancerTags } from './balancer-inventory.ts';
import { AwsError } from './call.ts';
import { kindOfId, type Kind } from './kinds.ts';
import type { Context, Need } from './need.ts';
import type { World } from './world.ts';
import { itemsOf, textOf } from './xml.ts';

/**
 * EC2 authorises before it looks for the resource. One that does not exist has no tags, so a policy that requires a tag refuses it.
 * https://github.com/aws/karpenter-provider-aws/issues/2100
 */
export async function resourceTags(
  { read, emulator }: Pick<World, 'read' | 'emulator'>,
  { action, resource }: Need,
): Promise<Context> {
  if (/^arn:aws:elasticloadbalancing:[^*]+$/.test(resource)) {
    const tags = Object.entries(await balancerTags(emulator, resource));
    return Object.fromEntries(tags.map(([key, value]) => [`aws:ResourceTag/${key}`, value]));
  }
  const id = resource.split('/').at(-1) ?? '';
  const kind = kindOfId(id);
  if (kind === undefined) return {};
  const found = await read('DescribeTags', { 'Filter.1.Name': 'resource-id', 'Filter.1.Value.1': id });
  const tags = itemsOf(found, 'tagSet');
  // The emulator keeps the tags of what was deleted. Calls that create something report a missing resource themselves.
  const creates = /^ec2:(Run|Create(?!Tags))/.test(action);
  if (tags.length > 0 && !creates && !(await exists(read, kind, id))) return {};
  return Object.fromEntries(
    tags.flatMap((tag) => {
      const [key, value] = [textOf(tag, 'key') ?? '', textOf(tag, 'value') ?? ''];
      return [
        [`aws:ResourceTag/${key}`, value],
        [`ec2:ResourceTag/${key}`, value],
      ];
    }),
  );
}

async function exists(read: World['read'], { describe, idField }: Kind, id: string): Promise<boolean> {
  const parameter = idField.charAt(0).toUpperCase() + idField.slice(1);
  try {
    await read(describe, { [`${parameter}.1`]: id });
    return true;
  } catch (error) {
    if (error instanceof AwsError && error.code.endsWith('NotFound')) return false;
    throw error;
  }
}
