/** Tags of what a call names, as conditions of policies see them. */
import { balancerTags } from './balancer-inventory.ts';
import { kindOfId } from './kinds.ts';
import type { Context, Need } from './need.ts';
import type { World } from './world.ts';
import { itemsOf, textOf } from './xml.ts';

/** @throws {AwsError} where there is no such thing: EC2 says that, whatever the caller may do */
export async function resourceTags(
  { read, emulator }: Pick<World, 'read' | 'emulator'>,
  { resource }: Need,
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
  if (tags.length === 0) {
    const parameter = kind.idField.charAt(0).toUpperCase() + kind.idField.slice(1);
    await read(kind.describe, { [`${parameter}.1`]: id });
  }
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
