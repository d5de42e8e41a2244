/** Weighted DNS records split an environment's traffic between two zones and skip an unhealthy one. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { CreateHostedZoneCommand, CreateReusableDelegationSetCommand } from '@aws-sdk/client-route-53';
import { listHostedZoneRecords } from '../../connections/state/record-sets.ts';
import { environmentDnsRecordsHandler, healthCheckHandler } from '../../activities/dns/record-handlers.ts';
import type { RecordSet } from '../../sandbox/aws/route53/store.ts';
import { pickWeightedRecord } from '../../sandbox/dns/weights.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, uniqueOwner, retryActivity } from './run-handler.ts';

const DOMAIN = 'prod.example.com';
const signal = new AbortController().signal;

suite('weighted DNS records', () => {
  let cloud: Cloud;
  let hostedZoneId: string;
  before(async () => {
    cloud = await startCloud();
    const { route53 } = cloud.clients;
    await route53.send(new CreateReusableDelegationSetCommand({ CallerReference: 'set' }));
    const parent = new CreateHostedZoneCommand({ Name: DOMAIN, CallerReference: DOMAIN });
    hostedZoneId = (await route53.send(parent)).HostedZone?.Id?.replace('/hostedzone/', '') ?? '';
  });
  after(() => cloud.stop());

  test('creates a health check once, finds it by owner, and deletes it idempotently', async () => {
    const handler = healthCheckHandler(cloud.clients);
    const checks = handlerRunner('health-check', handler);
    const input = { owner: uniqueOwner('check'), plan: { domain: `border.zone03.${DOMAIN}`, port: 80 } };
    const ref = await checks.create(input);
    assert.deepEqual(await checks.create(input, { attempt: 2 }), ref);
    assert.ok(handler.leftovers !== 'with its parent');
    const scope = { operation: input.owner.operation };
    assert.deepEqual(
      (await handler.leftovers(scope, { signal })).map(({ id }) => id),
      [ref.id],
    );
    await checks.delete(input);
    await checks.delete(input);
    assert.deepEqual(await handler.leftovers(scope, { signal }), []);
  });

  test('replaces a simple record with two weighted records, and back', async () => {
    const names = handlerRunner('environment-names', environmentDnsRecordsHandler(cloud.clients));
    const to = (zone: string, weight?: number) => ({
      name: `*.${DOMAIN}`,
      type: 'CNAME' as const,
      ttlSeconds: 60,
      values: [`border.${zone}.${DOMAIN}`],
      ...(weight === undefined
        ? {}
        : { weighted: { identifier: zone, weight, healthCheckId: `check-${zone}` } }),
    });
    const move = async (records: ReturnType<typeof to>[], old: ReturnType<typeof to>[]) => {
      const input = { owner: uniqueOwner('names'), plan: { hostedZoneId, records, before: old } };
      const ref = await names.create(input);
      await retryActivity(() => names.ready({ ...input, known: ref }));
      const sets = await listHostedZoneRecords(cloud.clients.route53, hostedZoneId, signal);
      return sets.flatMap(({ Type, Weight, HealthCheckId }) =>
        Type === 'CNAME' ? [[Weight, HealthCheckId]] : [],
      );
    };
    const shared = [to('zone03', 10), to('zone02', 90)];
    assert.deepEqual(await move([to('zone02')], []), [[undefined, undefined]]);
    assert.deepEqual(await move(shared, [to('zone02')]), [
      [90, 'check-zone02'],
      [10, 'check-zone03'],
    ]);
    assert.deepEqual(await move([to('zone03')], shared), [[undefined, undefined]]);
  });
});

test('picks a healthy weighted record, and one with weight 0 only if no other is healthy', () => {
  const to = (identifier: string, weight: number): RecordSet => ({
    name: '*.x.',
    type: 'CNAME',
    values: [identifier],
    weighted: { identifier, weight, healthCheckId: identifier },
  });
  const pick = (drawn: number, records: RecordSet[], ...unhealthy: string[]) =>
    pickWeightedRecord(
      records,
      unhealthy.map((id) => ({ id, isHealthy: false })),
      drawn,
    ).values[0];
  const both = [to('a', 90), to('b', 10)];
  assert.deepEqual(
    [0, 0.89, 0.91].map((drawn) => pick(drawn, both)),
    ['a', 'a', 'b'],
  );
  assert.deepEqual(
    [0, 0.99].map((drawn) => pick(drawn, both, 'a')),
    ['b', 'b'],
  );
  assert.equal(pick(0, both, 'a', 'b'), 'a');
  const standby = [to('a', 100), to('b', 0)];
  assert.deepEqual([pick(0.99, standby), pick(0.99, standby, 'a')], ['a', 'b']);
});
