/** Tags that a zone's file gives to all that it is made of in AWS, beside those by which zonewright knows its own. */
import { z } from 'zod';
import type { Kind } from '../../resources/index.ts';
import { text } from './fields.ts';

export type Tags = Readonly<Record<string, string>>;

/** Of the fifty that a resource may have. */
const MOST = 20;

// What every service takes: https://docs.aws.amazon.com/tag-editor/latest/userguide/tagging.html#tag-conventions
const key = text(
  /^[\w .:/=+@-]{1,128}$/,
  'the key of a tag: at most 128 ASCII letters, digits, spaces and "_.:/=+@-"',
).refine((name) => !/^(aws:|zonewright:|kubernetes\.io\/|name$)/i.test(name), {
  error: 'another key: "Name", "aws:", "zonewright:" and "kubernetes.io/" are taken',
});

export const tagsSchema = z
  .record(
    key,
    text(/^[\w .:/=+@-]{0,256}$/, 'a text of at most 256 ASCII letters, digits, spaces and "_.:/=+@-"'),
  )
  .refine((tags) => Object.keys(tags).length <= MOST, { error: `at most ${MOST} tags` })
  .refine(
    (tags) => new Set(Object.keys(tags).map((name) => name.toLowerCase())).size === Object.keys(tags).length,
    {
      error: 'keys that differ in more than their case, which IAM ignores',
    },
  )
  .optional()
  .meta({ description: 'Tags of all that the zone is made of in AWS, e.g. for the bill.' });

export const TAGGED_KINDS: readonly Kind[] = [
  ...([
    'vpc',
    'internet-gateway',
    'subnet',
    'network-acl',
    'elastic-ip',
    'nat-gateway',
    'route-table',
  ] as const),
  ...(['s3-endpoint', 'security-group', 'network-interface', 'data-volume', 'instance'] as const),
  ...(['role', 'instance-profile', 'hosted-zone', 'load-balancer'] as const),
];

/** What is to be set; `null` takes one away. */
export type Changes = Readonly<Record<string, string | null>>;

/** From some tags or labels to others. */
export const changesOf = (before: Tags = {}, after: Tags = {}): Changes =>
  Object.fromEntries(
    Object.keys({ ...before, ...after }).flatMap((name) =>
      before[name] === after[name] ? [] : [[name, Object.hasOwn(after, name) ? (after[name] ?? null) : null]],
    ),
  );
