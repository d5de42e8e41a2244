import type { Filter, ResourceType, TagSpecification } from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../../domain/errors.ts';
import {
  attemptNumberFromTags,
  tagsMatchOwner,
  TAG_PREFIX,
  type Owner,
} from '../../../domain/resources/resource.ts';
import type { FoundResource, LeftoverResource, SweepScope } from './found.ts';

type Tags = Readonly<Record<string, string>>;
type TagPairs = readonly { Key?: string | undefined; Value?: string | undefined }[] | undefined;

/** Converts an EC2 or IAM tag list to a record. */
export const tagsOf = (list: TagPairs): Record<string, string> =>
  Object.fromEntries((list ?? []).map(({ Key, Value }) => [Key ?? '', Value ?? '']));

export const toAwsTagList = (tags: Tags): { Key: string; Value: string }[] =>
  Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));

/** Tag specifications that make EC2 tag a resource in the request that creates it. */
export const tagSpecificationsFor = (tags: Tags, ...types: ResourceType[]): TagSpecification[] =>
  types.map((ResourceType) => ({ ResourceType, Tags: toAwsTagList(tags) }));

const tagFilter = (key: string, value: string): Filter => ({
  Name: `tag:${TAG_PREFIX}${key}`,
  Values: [value],
});

/** Returns EC2 tag filters that match the resources that one step of an operation created. */
export const ownerTagFilters = (owner: Owner): Filter[] => [
  tagFilter('operation', owner.operation),
  tagFilter('step', owner.step),
  tagFilter('incarnation', String(owner.incarnation)),
];

/** Returns EC2 tag filters that match all resources of an operation, a zone or an environment. */
export const sweepScopeFilters = (scope: SweepScope): Filter[] =>
  Object.entries(scope).map(([key, value]) => tagFilter(key, String(value)));

export const isInSweepScope = (scope: SweepScope, tags: Tags): boolean =>
  Object.entries(scope).every(([key, value]) => tags[TAG_PREFIX + key] === value);

/** The actual and the planned value of each property to compare. */
export type ComparedProperties = Readonly<Record<string, readonly [actual: unknown, planned: unknown]>>;

export const describeDifferences = (compared: ComparedProperties): string[] =>
  Object.entries(compared)
    .filter(([, [actual, planned]]) => JSON.stringify(actual) !== JSON.stringify(planned))
    .map(([property, [actual, planned]]) => `${property} is ${text(actual)}, planned ${text(planned)}`);

const text = (value: unknown): string =>
  value === undefined ? 'none' : typeof value === 'string' ? value : JSON.stringify(value);

/** Describes an existing tagged resource: whether this step created it, and how it differs from the plan. */
export function toFoundResource<Ref>(
  owner: Owner,
  tags: TagPairs,
  ref: Ref,
  compared: ComparedProperties,
): FoundResource<Ref> {
  const record = tagsOf(tags);
  return {
    ref,
    owned: tagsMatchOwner(owner, record),
    attempt: attemptNumberFromTags(record),
    mismatch: describeDifferences(compared),
  };
}

/** Describes a resource that was left behind, with the zone, operation and step from its owner tags. */
export function toLeftoverResource<Ref extends { readonly id: string }>(
  ref: Ref,
  tags: Tags,
): LeftoverResource<Ref> {
  const step = tags[`${TAG_PREFIX}step`];
  const operation = tags[`${TAG_PREFIX}operation`];
  const zone = tags[`${TAG_PREFIX}zone`];
  return {
    id: ref.id,
    ref,
    ...(zone === undefined ? {} : { zone }),
    ...(step === undefined ? {} : { step }),
    ...(operation === undefined ? {} : { operation }),
  };
}

/**
 * Unwraps a response field that AWS always returns but the SDK types as optional.
 *
 * @throws {ZonewrightError} `CloudUnavailable` if the field is missing
 */
export function requireAwsResponseField<T>(value: T | undefined, field: string): T {
  if (value !== undefined) return value;
  throw new ZonewrightError('CloudUnavailable', `Cannot read the AWS response: field "${field}" is missing`);
}

/** Returns `{ lacks }`, the list of a resource's missing components, or an empty object if none are missing. */
export const missingComponentsField = (
  lacks: readonly string[] = [],
): Pick<FoundResource<unknown>, 'lacks'> => (lacks.length === 0 ? {} : { lacks });
