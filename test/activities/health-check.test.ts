/** Names of an environment lead to two zones by weight, and to the other one alone while one is ill. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { CreateHostedZoneCommand, CreateReusableDelegationSetCommand } from '@aws-sdk/client-route-53';
import { listHostedZoneRecords } from '../../activities/cloud/aws/record-sets.ts';
import { environmentNamesHandler, healthCheckHandler } from '../../activities/dns/record-handlers.ts';
import type { RecordSet } from '../../sandbox/aws/route53/store.ts';
import { pickWeightedRecord } from '../../sandbox/dns/weights.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { effectRunner, someOwner, untilSettled } from './run-effect.ts';

const DOMAIN = 'prod.example.com';
const signal = new AbortController().signal;

suite('names that are shared', () => {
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

  test('a health check is made once, found by its owner, and deleted twice', async () => {
    const effect = healthCheckHandler(cloud.clients);
    const checks = effectRunner('health-check', effect);
    const input = { owner: someOwner('check'), plan: { domain: `border.zone03.${DOMAIN}`, port: 80 } };
    const ref = await checks.create(input);
    assert.deepEqual(await checks.create(input, { attempt: 2 }), ref);
    assert.ok(effect.leftovers !== 'with its parent');
    const scope = { operation: input.owner.operation };
    assert.deepEqual(
      (await effect.leftovers(scope, { signal })).map(({ id }) => id),
      [ref.id],
    );
    await checks.delete(input);
    await checks.delete(input);
    assert.deepEqual(await effect.leftovers(scope, { signal }), []);
  });

  test('one record becomes two with weights, and one again', async () => {
    const names = effectRunner('environment-names', environmentNamesHandler(cloud.clients));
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
      const input = { owner: someOwner('names'), plan: { hostedZoneId, records, before: old } };
      const ref = await names.create(input);
      await untilSettled(() => names.ready({ ...input, known: ref }));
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

test('of weighted records one is answered that is healthy, and one without weight only where no other is', () => {
  const to = (identifier: string, weight: number): RecordSet => ({
    name: '*.x.',
    type: 'CNAME',
    values: [identifier],
    weighted: { identifier, weight, healthCheckId: identifier },
  });
  const answered = (drawn: number, records: RecordSet[], ...ill: string[]) =>
    pickWeightedRecord(
      records,
      ill.map((id) => ({ id, isHealthy: false })),
      drawn,
    ).values[0];
  const both = [to('a', 90), to('b', 10)];
  assert.deepEqual(
    [0, 0.89, 0.91].map((drawn) => answered(drawn, both)),
    ['a', 'a', 'b'],
  );
  assert.deepEqual(
    [0, 0.99].map((drawn) => answered(drawn, both, 'a')),
    ['b', 'b'],
  );
  assert.equal(answered(0, both, 'a', 'b'), 'a');
  const standby = [to('a', 100), to('b', 0)];
  assert.deepEqual([answered(0.99, standby), answered(0.99, standby, 'a')], ['a', 'b']);
});
