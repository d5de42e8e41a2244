import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import {
  ChangeResourceRecordSetsCommand,
  CreateHostedZoneCommand,
  ListResourceRecordSetsCommand,
  ListTagsForResourceCommand,
  type ResourceRecordSet,
} from '@aws-sdk/client-route-53';
import { dnsRecordsHandler } from '../../activities/dns/record-handlers.ts';
import { delegationSetHandler, hostedZoneHandler } from '../../activities/dns/hosted-zone-handlers.ts';
import { stepIdempotencyToken } from '../../activities/runtime/handler-context.ts';
import { ownerTags, type Owner } from '../../domain/resources/resource.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, uniqueOwner, retryActivity } from './run-handler.ts';

const signal = new AbortController().signal;
const contextOf = (owner: Owner, attempt: number) => ({
  owner,
  token: stepIdempotencyToken(owner),
  tags: ownerTags(owner, attempt),
  signal,
});

suite('resource handlers for DNS', () => {
  let cloud: Cloud;
  let delegationSetId: string;
  let nameServers: readonly string[];

  before(async () => {
    cloud = await startCloud();
    const sets = handlerRunner('delegation-set', delegationSetHandler(cloud.clients));
    const plan = { callerReference: 'zonewright-123456789012' };
    const set = await sets.create({ owner: uniqueOwner('set'), plan });
    delegationSetId = set.id;
    nameServers = set.nameServers;
  });
  after(() => cloud.stop());

  test('shares one delegation set between all zones of an account and never deletes it', async () => {
    const sets = handlerRunner('delegation-set', delegationSetHandler(cloud.clients));
    const input = { owner: uniqueOwner('set'), plan: { callerReference: 'zonewright-123456789012' } };
    assert.deepEqual(await sets.create(input), { id: delegationSetId, nameServers });
    assert.equal(nameServers.length, 4);
    await sets.delete(input);
    assert.equal((await sets.describe(input)).length, 1);
  });

  test('draws another delegation set if the first shares name servers with a parent domain', async () => {
    const sets = handlerRunner('delegation-set', delegationSetHandler(cloud.clients));
    const input = {
      owner: { ...uniqueOwner('set'), environment: 'prod.unlucky.example' },
      plan: { callerReference: 'unlucky' },
    };
    const first = await sets.create(input);
    const parent = { Name: 'unlucky.example', CallerReference: 'unlucky', DelegationSetId: first.id };
    await cloud.clients.route53.send(new CreateHostedZoneCommand(parent));
    const second = await sets.create(input);
    assert.notDeepEqual(second.nameServers, first.nameServers);
    assert.deepEqual(await sets.create(input), second);
  });

  test('creates a hosted zone once, tags it after a crash, and deletes it with its records', async () => {
    const handler = hostedZoneHandler(cloud.clients);
    const zones = handlerRunner('hosted-zone', handler);
    const input = {
      owner: uniqueOwner('zone'),
      plan: { domain: 'zone03.prod.example.com', delegationSetId },
    };
    const bare = await handler.create(input.plan, contextOf(input.owner, 1));
    assert.deepEqual(bare.nameServers, nameServers);
    assert.deepEqual(await zones.create(input, { attempt: 2 }), bare);
    assert.deepEqual(await zones.create(input), bare);
    const tagged = new ListTagsForResourceCommand({ ResourceType: 'hostedzone', ResourceId: bare.id });
    const { ResourceTagSet } = await cloud.clients.route53.send(tagged);
    assert.ok(ResourceTagSet?.Tags?.some(({ Value }) => Value === input.owner.operation));
    const scopes = [
      { operation: input.owner.operation },
      { zone: 'zone03', environment: 'prod.example.com' },
    ];
    assert.ok(handler.leftovers !== 'with its parent');
    for (const scope of scopes) {
      assert.deepEqual(
        (await handler.leftovers(scope, { signal })).map(({ id, step }) => [id, step]),
        [[bare.id, 'zone']],
      );
    }
    await cloud.clients.route53.send(
      new ChangeResourceRecordSetsCommand({
        HostedZoneId: bare.id,
        ChangeBatch: {
          Changes: [
            {
              Action: 'CREATE',
              ResourceRecordSet: {
                Name: 'other.zone03.prod.example.com',
                Type: 'A',
                TTL: 60,
                ResourceRecords: [{ Value: '192.0.2.1' }],
              },
            },
          ],
        },
      }),
    );
    await zones.delete(input);
    await zones.delete(input);
    assert.deepEqual(await zones.describe(input), []);
  });

  test('deletes a hosted zone with more records than fit in one request', async () => {
    const zones = handlerRunner('hosted-zone', hostedZoneHandler(cloud.clients));
    const domain = 'zone09.prod.example.com';
    const input = { owner: uniqueOwner('zone'), plan: { domain, delegationSetId } };
    const { id } = await zones.create(input);
    const add = (count: number, recordOf: (at: number) => Partial<ResourceRecordSet>, value: string) =>
      cloud.clients.route53.send(
        new ChangeResourceRecordSetsCommand({
          HostedZoneId: id,
          ChangeBatch: {
            Changes: Array.from({ length: count }, (_, at) => ({
              Action: 'CREATE',
              ResourceRecordSet: {
                Name: `r${at}.${domain}`,
                Type: 'A' as const,
                TTL: 60,
                ResourceRecords: [{ Value: value }],
                ...recordOf(at),
              },
            })),
          },
        }),
      );
    await add(900, () => ({}), '192.0.2.1');
    // Exceed three limits: a page of records with one name, records per request, and characters per request.
    await add(310, (at) => ({ Name: `web.${domain}`, SetIdentifier: `s${at}`, Weight: 1 }), '192.0.2.2');
    const text = `"${'x'.repeat(150)}"`;
    for (const part of ['a', 'b'])
      await add(200, (at) => ({ Name: `${part}${at}.${domain}`, Type: 'TXT' }), text);
    await zones.delete(input);
    assert.deepEqual(await zones.describe(input), []);
  });

  test('neither adopts nor deletes a foreign hosted zone with the same name', async () => {
    const zones = handlerRunner('hosted-zone', hostedZoneHandler(cloud.clients));
    const create = new CreateHostedZoneCommand({
      Name: 'zone04.prod.example.com',
      CallerReference: 'theirs',
    });
    await cloud.clients.route53.send(create);
    const input = {
      owner: uniqueOwner('zone'),
      plan: { domain: 'zone04.prod.example.com', delegationSetId },
    };
    await assert.rejects(zones.create(input), { type: 'ForeignResource' });
    await zones.delete(input);
    assert.equal((await zones.describe(input)).length, 1);
  });

  test('writes records in one batch, waits for propagation, and deletes only matching records', async () => {
    const zones = handlerRunner('hosted-zone', hostedZoneHandler(cloud.clients));
    const records = handlerRunner('dns-records', dnsRecordsHandler(cloud.clients));
    const zone = { owner: uniqueOwner('zone'), plan: { domain: 'zone05.prod.example.com', delegationSetId } };
    const { id: hostedZoneId } = await zones.create(zone);
    const record = (name: string, type: 'A' | 'TXT', ...values: string[]) => ({
      name,
      type,
      ttlSeconds: 60,
      values,
    });
    const input = {
      owner: uniqueOwner('records'),
      plan: {
        hostedZoneId,
        records: [
          record('border.zone05.prod.example.com', 'A', '192.0.2.2', '192.0.2.1'),
          record('*.zone05.prod.example.com', 'A', '192.0.2.1'),
          record('zone05.prod.example.com', 'TXT', 'made by "zonewright"'),
        ],
      },
    };
    const ref = await records.create(input);
    await assert.rejects(records.ready({ ...input, known: ref }), { type: 'NotYet' });
    await retryActivity(() => records.ready({ ...input, known: ref }));
    const again = await records.create(input, { attempt: 2 });
    assert.equal(again.id, ref.id);
    await retryActivity(() => records.ready({ ...input, known: again }));
    const [first] = input.plan.records;
    const other = { ...input, plan: { hostedZoneId, records: [{ ...first!, values: ['192.0.2.9'] }] } };
    await assert.rejects(
      records.create(other),
      /border.zone05.prod.example.com A is \["192.0.2.1","192.0.2.2"\]/,
    );
    await records.delete(other);
    assert.equal(await recordCount(cloud, hostedZoneId), 5);
    await records.delete(input);
    await records.delete(input);
    assert.equal(await recordCount(cloud, hostedZoneId), 2);
    const known = await records.create(other);
    const changed = { ...other, plan: { hostedZoneId, records: [{ ...first!, values: ['192.0.2.8'] }] } };
    await assert.rejects(records.delete({ ...changed, known }), {
      type: 'ForeignResource',
      message: /^Cannot delete .*is \["192.0.2.9"\], planned \["192.0.2.8"\]/,
    });
    await records.delete(other);
    await zones.delete(zone);
    await records.delete(input);
  });

  test("reports a delegation that remains in the parent hosted zone as the zone's leftover", async () => {
    const handler = dnsRecordsHandler(cloud.clients);
    const records = handlerRunner('dns-records', handler);
    const create = new CreateHostedZoneCommand({ Name: 'prod.example.com', CallerReference: 'parent' });
    const { HostedZone } = await cloud.clients.route53.send(create);
    const hostedZoneId = HostedZone?.Id?.split('/').at(-1) ?? '';
    const delegation = {
      name: 'zone06.prod.example.com',
      type: 'NS' as const,
      ttlSeconds: 3600,
      values: [...nameServers],
    };
    const input = { owner: uniqueOwner('delegation'), plan: { hostedZoneId, records: [delegation] } };
    await records.create(input);
    assert.ok(handler.leftovers !== 'with its parent');
    const find = handler.leftovers;
    const scope = { zone: 'zone06', environment: 'prod.example.com' };
    const left = await find(scope, { signal });
    assert.deepEqual(
      left.map(({ id }) => id),
      [`${hostedZoneId}/zone06.prod.example.com NS`],
    );
    for (const { ref } of left) await handler.remove(ref, undefined, { signal });
    assert.deepEqual(await find(scope, { signal }), []);
    assert.deepEqual(await records.describe(input), []);
  });
});

async function recordCount(cloud: Cloud, HostedZoneId: string): Promise<number> {
  const answer = await cloud.clients.route53.send(new ListResourceRecordSetsCommand({ HostedZoneId }));
  return answer.ResourceRecordSets?.length ?? 0;
}
