/**
 * A zone outlives Temporal, whose database is thrown away in the middle of an operation, and later brought back as it was. The
 * zone is a manifest and a network here, without machines.
 */
import { ListHostedZonesByNameCommand } from '@aws-sdk/client-route-53';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { deleteObject, writeText } from '../../connections/zone-store.ts';
import type { AdoptionPlan } from '../../domain/zone/operations/adopt.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { sharedSandbox } from '../zone/shared-zone.ts';
import { good, json, keysBelow, run, until } from './person.ts';
import { plantNetwork } from './planted.ts';
import { copyTemporal, loseTemporal } from './temporal-database.ts';

const ZONE = 'zone13';
const PROMOTE = `promote-${ZONE}`;

suite('a zone whose Temporal is lost', { timeout: 1_200_000 }, () => {
  /** Others use this sandbox, too: their zones are kept by the Temporal that was there. */
  let bringBackFirst: () => Promise<void>;
  before(async () => {
    await sharedSandbox();
    bringBackFirst = await copyTemporal();
    const context = loadContext('sandbox');
    const { domain, name } = context.environment;
    await withAws(context, async (aws) => {
      const { HostedZones = [] } = await aws.route53.send(
        new ListHostedZonesByNameCommand({ DNSName: domain }),
      );
      const environmentHostedZoneId = HostedZones[0]?.Id?.replace('/hostedzone/', '');
      const planned = activeZone({ zone: 13, environment: { name, domain, index: 0 } });
      const facts = { ...planned.facts, environmentHostedZoneId };
      await writeText(aws, context.store.bucket, manifestKey(ZONE), JSON.stringify({ ...planned, facts }));
      await plantNetwork(aws, { zone: ZONE, environment: domain });
    });
    await good('zone', 'watch', ZONE, '--after', '1h', '--most', '2');
    await good('etcd', 'backup', ZONE, '--every', '6h');
    await good('zone', 'promote', ZONE, '--yes');
  });
  after(async () => {
    await good('zone', 'watch', ZONE, '--end');
    await good('schedule', 'rm', `backup-${ZONE}`, '--yes');
    const context = loadContext('sandbox');
    await withAws(context, (aws) => deleteObject(aws, context.store.bucket, manifestKey(ZONE)));
    await bringBackFirst();
  });

  /** Begins an operation that holds the zone for a minute, until resolvers have forgotten its names. */
  const beginWithdrawal = async () => {
    await good('zone', 'promote', ZONE, '--withdraw', '--yes', '--detach');
    await until(`${PROMOTE} to wait`, 120, async () => {
      const { stdout } = await run('op', 'explain', PROMOTE);
      return stdout.includes('every resolver to know');
    });
  };

  test('nobody changes it before it is adopted', async () => {
    await beginWithdrawal();
    await loseTemporal();
    const refused = await run('zone', 'promote', ZONE, '--yes');
    assert.equal(refused.code, 3, refused.stderr);
    assert.match(refused.stderr, /another Temporal keeps it; .*"zonewright zone adopt zone13"/);
  });

  test('the plan says what was at work, what is not as it should be, and what begins again', async () => {
    const plan = await json<AdoptionPlan>('zone', 'adopt', ZONE, '--plan', '--remove');
    assert.deepEqual(
      plan.lost.map(({ what }) => what),
      [`PromoteZone "${PROMOTE}"`],
    );
    assert.deepEqual(
      plan.strays.map(({ kind, operation }) => [kind, operation]),
      [['vpc', 'forgotten']],
    );
    assert.match(plan.missing[0]?.remedy ?? '', /^zonewright node replace zone13 /);
    assert.equal(plan.watch?.most, 2);
    assert.deepEqual(
      plan.schedules.map(({ id }) => id),
      [`backup-${ZONE}`],
    );
  });

  test('adopted, it is watched and backed up as before, and changed again', async () => {
    const { stdout } = await good('zone', 'adopt', ZONE, '--remove', '--yes');
    assert.match(stdout, /adopted \(epoch \d+\); watched; schedules made again: backup-zone13; 1 removed$/m);
    const { schedules } = await json<{ schedules: { id: string; everyMs: number }[] }>('schedule', 'list');
    assert.deepEqual(
      schedules.map(({ id, everyMs }) => [id, everyMs]),
      [[`backup-${ZONE}`, 6 * 3_600_000]],
    );
    await good('zone', 'promote', ZONE, '--yes');
    const again = await json<AdoptionPlan>('zone', 'adopt', ZONE, '--plan');
    assert.deepEqual([again.lost, again.strays], [[], []]);
  });

  test('an older database changes nothing that has been decided since', async () => {
    await beginWithdrawal();
    const bringBack = await copyTemporal();
    const abort = () => good('op', 'abort', PROMOTE, '--reason', 'for a test', '--yes');
    const ended = async () => (await run('op', 'show', PROMOTE, '--follow', '--json')).stdout;
    await abort();
    assert.match(await ended(), /Aborted/);
    const records = await keysBelow('operations/');
    await bringBack();
    // It is at work again, as far as this Temporal knows. What it would undo and write is refused.
    await abort();
    assert.match(await ended(), /Aborted/);
    assert.deepEqual(await keysBelow('operations/'), records);
    const { zones } = await json<{ zones: { zone: string; promoted: boolean }[] }>('zone', 'list');
    assert.equal(zones.find(({ zone }) => zone === ZONE)?.promoted, true);
    await good('zone', 'promote', ZONE, '--withdraw', '--yes');
  });
});
