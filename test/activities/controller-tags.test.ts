/** Giving a running zone's controllers their IAM permissions and tags, and taking them away. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createAwsHandlers } from '../../activities/index.ts';
import { controllerTagMutations } from '../../activities/zone/controller-tag-mutations.ts';
import { resourceUpdateMutations } from '../../activities/zone/update-mutations.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import type { Kind, PlanOf } from '../../domain/resources/index.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { InventoryItem } from '../../sandbox/aws/proxy/inventory.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { startCloud } from './emulator.ts';
import { handlerRunner, inActivity, uniqueOwner } from './run-handler.ts';

const cloud = await startCloud();
test.after(() => cloud.stop());
const bucket = await cloud.bucket('store');
const handlers = createAwsHandlers(cloud.clients, { bucket });

async function create(kind: Kind, step: string, plan: object, role?: string) {
  const owner = { ...uniqueOwner(step), ...(role && { role }) };
  const handler = handlers[kind as keyof typeof handlers];
  const ref = await handlerRunner(kind, handler as never).create({ owner, plan: plan as never });
  return { step, kind, owner, plan, ref } satisfies ManifestEntry;
}

test('public subnets and the workers’ security group are tagged while the spec has a controller', async () => {
  const vpcId = (await create('vpc', 'network/vpc', { cidr: '172.16.0.0/24' })).ref.id;
  const subnet = (name: string, cidr: string) =>
    create('subnet', `network/subnet-${name}`, { vpcId, cidr, availabilityZone: cloud.zoneA });
  const group = (role: string) =>
    create(
      'security-group',
      `network/security-group-${role}`,
      { vpcId, groupName: role, description: role },
      role,
    );
  const worker = await group('worker');
  const gone = {
    ...worker,
    kind: 'instance',
    step: 'machines/worker-0/instance',
    ref: { id: 'i-0123456789abcdef0' },
  };
  const made = [
    await subnet('public-a', '172.16.0.0/26'),
    await subnet('private-a', '172.16.0.64/26'),
    await group('border'),
    worker,
    gone,
  ];
  const tagsWith = async (spec: Partial<ZoneSpecInput>) => {
    await writeObjectText(
      cloud.clients,
      bucket,
      manifestKey('zone03'),
      JSON.stringify({ ...activeZone(spec), made }),
    );
    await inActivity(() =>
      controllerTagMutations(cloud.clients, handlers)['zone.controllerTags']({ bucket, zone: 'zone03' }),
    );
    const items = (await cloud.front.get('inventory')) as InventoryItem[];
    return items
      .flatMap(({ tags }) =>
        Object.keys(tags).flatMap((key) =>
          key.startsWith('kubernetes.io/') ? [`${tags['zonewright:step']} ${key}`] : [],
        ),
      )
      .toSorted();
  };
  assert.deepEqual(
    await tagsWith({ resources: [{ name: 'ccm', path: 'ccm.yaml', role: 'cloud-controller' }] }),
    [
      'network/security-group-worker kubernetes.io/cluster/zone03.prod.example.com',
      'network/subnet-public-a kubernetes.io/cluster/zone03.prod.example.com',
      'network/subnet-public-a kubernetes.io/role/elb',
    ],
  );
  assert.deepEqual(await tagsWith({}), []);
});

test('the policy of an IAM role is replaced in place', async () => {
  const allowing = (action: string): PlanOf<'role'> => ({
    roleName: 'test',
    statements: [{ Effect: 'Allow', Action: [action], Resource: ['*'] }],
  });
  const entry = await create('role', 'access/role-worker', allowing('s3:GetObject'));
  const plan = allowing('ec2:AttachVolume');
  const ref = await inActivity(() =>
    resourceUpdateMutations(handlers)['part.amend']({ ...entry, plan, former: [entry.plan] }),
  );
  const found = await handlerRunner('role', handlers.role).describe({ owner: entry.owner, plan });
  assert.deepEqual([ref, found.map(({ mismatch }) => mismatch)], [entry.ref, [[]]]);
});
