/** User-defined tags for a zone's AWS resources, in addition to zonewright's ownership tags. */
import { z } from 'zod';
import type { Kind } from '../../resources/index.ts';
import { patternSchema } from './fields.ts';

export type Tags = Readonly<Record<string, string>>;

/** Maximum number of user-defined tags. AWS allows 50 per resource, and zonewright needs some of those. */
const MAX_TAGS = 20;

// Characters that all AWS services accept:
// https://docs.aws.amazon.com/tag-editor/latest/userguide/tagging.html#tag-conventions
const key = patternSchema(
  /^[\w .:/=+@-]{1,128}$/,
  'the key of a tag: at most 128 ASCII letters, digits, spaces and "_.:/=+@-"',
).refine((name) => !/^(aws:|zonewright:|kubernetes\.io\/|name$)/i.test(name), {
  error: 'another key: "Name", "aws:", "zonewright:" and "kubernetes.io/" are reserved',
});

export const tagsSchema = z
  .record(
    key,
    patternSchema(
      /^[\w .:/=+@-]{0,256}$/,
      'a text of at most 256 ASCII letters, digits, spaces and "_.:/=+@-"',
    ),
  )
  .refine((tags) => Object.keys(tags).length <= MAX_TAGS, { error: `at most ${MAX_TAGS} tags` })
  .refine(
    (tags) => new Set(Object.keys(tags).map((name) => name.toLowerCase())).size === Object.keys(tags).length,
    {
      error: 'tag keys that are unique regardless of case, because IAM ignores case',
    },
  )
  .optional()
  .meta({
    description: 'Tags for the zone’s AWS resources, e.g. for cost allocation. At most 20. Default: none.',
  });

export const TAGGED_KINDS: readonly Kind[] = [
  'vpc',
  'internet-gateway',
  'subnet',
  'network-acl',
  'elastic-ip',
  'nat-gateway',
  'route-table',
  's3-endpoint',
  'transit-attachment',
  'vpc-peering',
  'security-group',
  'network-interface',
  'data-volume',
  'instance',
  'role',
  'instance-profile',
  'hosted-zone',
  'load-balancer',
];

/** Tags or labels to set. `null` removes one. */
export type TagChanges = Readonly<Record<string, string | null>>;

/** The changes that turn one set of tags or labels into another. */
export const diffTags = (before: Tags = {}, after: Tags = {}): TagChanges =>
  Object.fromEntries(
    Object.keys({ ...before, ...after }).flatMap((name) =>
      before[name] === after[name] ? [] : [[name, Object.hasOwn(after, name) ? (after[name] ?? null) : null]],
    ),
  );
