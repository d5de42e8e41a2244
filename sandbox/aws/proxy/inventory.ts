/** Lists every resource in the account, so that tests can detect orphans and duplicates. */
import { allPages } from '../../../connections/pagination.ts';
import { listBalancers } from './balancer-inventory.ts';
import type { Emulator } from './emulator.ts';
import { EC2_RESOURCE_KINDS, type Ec2ResourceKind } from './kinds.ts';
import { activeHealthChecks } from '../route53/health-checks.ts';
import type { S3Server } from '../s3/server.ts';
import type { SimulatedAccount } from './world.ts';
import { xmlItems, xmlChild, parseXml, xmlText, type XmlObject } from './xml.ts';
import { builderRoleName } from '../../../domain/resources/builder-policy.ts';
import { namesOf } from '../iam/role-policies.ts';

export interface InventoryItem {
  /** The EC2 resource type as in ARNs (`vpc`, `natgateway`), or a name such as `role`, `hosted-zone` or `s3-prefix`. */
  readonly kind: string;
  readonly id: string;
  readonly parent?: string;
  readonly tags: Readonly<Record<string, string>>;
  readonly name?: string;
  readonly state?: string;
  /** Number of objects under the prefix. S3 prefixes only. */
  readonly count?: number;
}

export async function listAllResources(world: SimulatedAccount, s3: S3Server): Promise<InventoryItem[]> {
  const parts = await Promise.all([
    ...EC2_RESOURCE_KINDS.map((kind) => listKind(world, kind)),
    listIam(world),
    listBalancers(world.emulator),
    listKeys(world.emulator),
    Promise.resolve(listZones(world)),
    listObjects(s3),
  ]);
  return parts.flat();
}

async function listKind(world: SimulatedAccount, kind: Ec2ResourceKind): Promise<InventoryItem[]> {
  const items = await allPages<XmlObject, string>(async (NextToken) => {
    const fields = await world.read(kind.describe, NextToken === undefined ? {} : { NextToken });
    const sets = kind.describe === 'DescribeInstances' ? xmlItems(fields, 'reservationSet') : [fields];
    return {
      items: sets.flatMap((each) => xmlItems(each, kind.set)),
      next: xmlText(fields, 'nextToken') || undefined,
    };
  });
  return items.flatMap((item): InventoryItem[] => {
    const id = xmlText(item, kind.idField);
    if (id === undefined || isImplicit(world, kind, item)) return [];
    const state =
      xmlText(item, 'instanceState', 'name') ??
      xmlText(item, 'state') ??
      xmlText(item, 'imageState') ??
      xmlText(item, 'status', 'code');
    if (state === 'terminated' || state === 'deleted') return [];
    const parent = kind.parentField === undefined ? undefined : xmlText(item, kind.parentField);
    const name = xmlText(item, 'groupName') ?? xmlText(item, 'name');
    return [
      {
        kind: kind.resourceType,
        id,
        tags: tagsOf(xmlItems(item, 'tagSet')),
        ...(parent === undefined ? {} : { parent }),
        ...(state === undefined ? {} : { state }),
        ...(name === undefined ? {} : { name }),
      },
    ];
  });
}

/** Whether a resource is created and deleted with its VPC, NAT gateway or instance, or belongs to another account. */
function isImplicit(world: SimulatedAccount, { resourceType }: Ec2ResourceKind, item: XmlObject): boolean {
  if (resourceType === 'security-group') return item['groupName'] === 'default';
  if (resourceType === 'network-acl') return item['default'] === 'true';
  if (resourceType === 'route-table')
    return xmlItems(item, 'associationSet').some((each) => each['main'] === 'true');
  if (resourceType === 'image') return item['imageOwnerId'] !== world.accountId;
  if (resourceType === 'network-interface') {
    return (
      item['requesterManaged'] === 'true' || xmlText(item, 'attachment', 'deleteOnTermination') === 'true'
    );
  }
  if (resourceType === 'volume') {
    return xmlItems(item, 'attachmentSet').some((each) => each['deleteOnTermination'] === 'true');
  }
  if (resourceType === 'snapshot') return item['ownerId'] !== world.accountId;
  return false;
}

const tagsOf = (tags: readonly XmlObject[]): Record<string, string> =>
  Object.fromEntries(
    tags.map((tag) => [
      xmlText(tag, 'key') ?? xmlText(tag, 'Key'),
      xmlText(tag, 'value') ?? xmlText(tag, 'Value') ?? '',
    ]),
  );

async function listIam(world: SimulatedAccount): Promise<InventoryItem[]> {
  const roles = xmlItems(await world.emulator.query('iam', 'ListRoles'), 'Roles');
  const profiles = xmlItems(await world.emulator.query('iam', 'ListInstanceProfiles'), 'InstanceProfiles');
  const builder = builderRoleName(world.region);
  const ofBakes = roles.some((role) => xmlText(role, 'RoleName') === builder)
    ? namesOf(await world.emulator.query('iam', 'ListRolePolicies', { RoleName: builder }), 'PolicyNames')
    : [];
  return [
    ...ofBakes.map((id) => ({ kind: 'builder-policy', id, tags: {} })),
    ...(await Promise.all(
      roles.map(async (role) => {
        const RoleName = xmlText(role, 'RoleName') ?? '';
        const tags = tagsOf(
          xmlItems(await world.emulator.query('iam', 'ListRoleTags', { RoleName }), 'Tags'),
        );
        return { kind: 'role', id: RoleName, tags };
      }),
    )),
    ...profiles.map((profile) => {
      const id = xmlText(profile, 'InstanceProfileName') ?? '';
      return { kind: 'instance-profile', id, tags: tagsOf(xmlItems(profile, 'Tags')) };
    }),
  ];
}

function listZones({ route53: { store } }: SimulatedAccount): InventoryItem[] {
  const zones = [...store.zones.values()];
  const sets = [...store.sets.values()].filter((set) => set.reusable);
  return [
    ...zones.map((zone) => ({ kind: 'hosted-zone', id: zone.id, name: zone.name, tags: zone.tags })),
    ...zones.flatMap((zone) =>
      zone.records
        .filter(({ name, type }) => name !== zone.name || (type !== 'NS' && type !== 'SOA'))
        .map(({ name, type }) => ({ kind: 'record', id: `${name} ${type}`, parent: zone.id, tags: {} })),
    ),
    ...activeHealthChecks(store).map(({ id, tags }) => ({ kind: 'health-check', id, tags })),
    ...sets.map((set) => ({ kind: 'delegation-set', id: set.id, tags: {} })),
  ];
}

/** Lists buckets, with object counts grouped by the first two key segments. */
async function listObjects(s3: S3Server): Promise<InventoryItem[]> {
  const get = async (path: string, query = new URLSearchParams()): Promise<XmlObject> => {
    const answer = await s3.sendBuffered({ method: 'GET', path, query, headers: {} });
    return parseXml(answer.body.toString()).fields;
  };
  const found: InventoryItem[] = [];
  const buckets = xmlItems(xmlChild(await get('/'), 'Buckets'), 'Bucket');
  for (const bucket of buckets.flatMap((each) => xmlText(each, 'Name') ?? [])) {
    found.push({ kind: 'bucket', id: bucket, tags: {} });
    const counts = new Map<string, number>();
    let token: string | undefined;
    do {
      const query = new URLSearchParams({
        'list-type': '2',
        ...(token === undefined ? {} : { 'continuation-token': token }),
      });
      const page = await get(`/${bucket}`, query);
      for (const { Key } of xmlItems(page, 'Contents')) {
        const prefix = String(Key).split('/').slice(0, -1).slice(0, 2).join('/');
        counts.set(prefix, (counts.get(prefix) ?? 0) + 1);
      }
      token = xmlText(page, 'NextContinuationToken');
    } while (token !== undefined);
    for (const [prefix, count] of counts)
      found.push({ kind: 's3-prefix', id: `${bucket}/${prefix}`, parent: bucket, tags: {}, count });
  }
  return found;
}

interface Key {
  readonly KeyId: string;
  readonly KeyManager: string;
  readonly KeyState: string;
}

/** Lists enabled customer-managed keys, which are billed. A key without an alias is unused and is listed by its id. */
async function listKeys(emulator: Emulator) {
  const ask = <T>(action: string, input?: object) => emulator.kms<T>(action, input);
  const [{ Keys }, { Aliases }] = await Promise.all([
    ask<{ readonly Keys: readonly Pick<Key, 'KeyId'>[] }>('ListKeys'),
    ask<{ readonly Aliases: readonly { AliasName: string; TargetKeyId?: string }[] }>('ListAliases'),
  ]);
  const described = Keys.map(({ KeyId }) => ask<{ readonly KeyMetadata: Key }>('DescribeKey', { KeyId }));
  const own = (await Promise.all(described)).filter(
    ({ KeyMetadata: { KeyManager, KeyState } }) => KeyManager === 'CUSTOMER' && KeyState === 'Enabled',
  );
  return own.map(({ KeyMetadata: { KeyId } }) => {
    const alias = Aliases.find(({ TargetKeyId }) => TargetKeyId === KeyId)?.AliasName;
    return { kind: 'kms-key', id: alias ?? KeyId, tags: {} };
  });
}
