/**
 * A zone survives the loss of Temporal's database during an operation, and the restore of an older copy of the database.
 * The zone consists of a manifest and a VPC, without machines.
 */
import { ListHostedZonesByNameCommand } from '@aws-sdk/client-route-53';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { deleteObject, writeObjectText } from '../../connections/zone-store.ts';
import type { AdoptionPlan } from '../../domain/plans/zone/adopt.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { sharedSandbox } from '../zone/shared-zone.ts';
import { good, json, keysBelow, run, until } from './cli.ts';
import { createStrayVpc } from './stray-vpc.ts';
import { copyTemporal, loseTemporal } from './temporal-database.ts';

const ZONE = 'zone13';
const PROMOTE = `promote-${ZONE}`;

suite('a zone whose Temporal database is lost', { timeout: 1_200_000 }, () => {
  /** Other tests share this sandbox, and their zones are managed by the original Temporal database. */
  let restoreOriginal: () => Promise<void>;
  before(async () => {
    await sharedSandbox();
    restoreOriginal = await copyTemporal();
    const context = loadContext('sandbox');
    const { domain, name } = context.environment;
    await withAws(context, async (aws) => {
      const { HostedZones = [] } = await aws.route53.send(
        new ListHostedZonesByNameCommand({ DNSName: domain }),
      );
      const environmentHostedZoneId = HostedZones[0]?.Id?.replace('/hostedzone/', '');
      const planned = activeZone({ zone: 13, environment: { name, domain, index: 0 } });
      const facts = { ...planned.facts, environmentHostedZoneId };
      await writeObjectText(
        aws,
        context.store.bucket,
        manifestKey(ZONE),
        JSON.stringify({ ...planned, facts }),
      );
      await createStrayVpc(aws, { zone: ZONE, environment: domain });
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
    await restoreOriginal();
  });

  /** Starts an operation that holds the zone's lock for a minute, while cached DNS records expire. */
  const beginWithdrawal = async () => {
    await good('zone', 'promote', ZONE, '--withdraw', '--yes', '--detach');
    await until(`${PROMOTE} to wait`, 120, async () => {
      const { stdout } = await run('op', 'explain', PROMOTE);
      return stdout.includes('cached DNS records of');
    });
  };

  test('refuses operations until it is adopted', async () => {
    await beginWithdrawal();
    await loseTemporal();
    const refused = await run('zone', 'promote', ZONE, '--yes');
    assert.equal(refused.code, 3, refused.stderr);
    assert.match(refused.stderr, /another Temporal namespace manages it; .*"zonewright zone adopt zone13"/);
  });

  test('has an adoption plan that lists lost operations, drift, and the watch and schedule to restore', async () => {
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

  test('gets its watch and schedule back when it is adopted, and accepts operations again', async () => {
    const { stdout } = await good('zone', 'adopt', ZONE, '--remove', '--yes');
    assert.match(
      stdout,
      /adopted \(epoch \d+\); watch restored; schedules restored: backup-zone13; 1 removed$/m,
    );
    const { schedules } = await json<{ schedules: { id: string; everyMs: number }[] }>('schedule', 'list');
    assert.deepEqual(
      schedules.map(({ id, everyMs }) => [id, everyMs]),
      [[`backup-${ZONE}`, 6 * 3_600_000]],
    );
    await good('zone', 'promote', ZONE, '--yes');
    const again = await json<AdoptionPlan>('zone', 'adopt', ZONE, '--plan');
    assert.deepEqual([again.lost, again.strays], [[], []]);
  });

  test('is not changed by operations that a restored older database revives', async () => {
    await beginWithdrawal();
    const restoreCopy = await copyTemporal();
    const abort = () => good('op', 'abort', PROMOTE, '--reason', 'for a test', '--yes');
    const ended = async () => (await run('op', 'show', PROMOTE, '--follow', '--json')).stdout;
    await abort();
    assert.match(await ended(), /Aborted/);
    const records = await keysBelow('operations/');
    await restoreCopy();
    // In the restored database the operation is running again, until it is told that it has ended.
    assert.match(await ended(), /has already ended/);
    assert.deepEqual(await keysBelow('operations/'), records);
    const { zones } = await json<{ zones: { zone: string; promoted: boolean }[] }>('zone', 'list');
    assert.equal(zones.find(({ zone }) => zone === ZONE)?.promoted, true);
    await good('zone', 'promote', ZONE, '--withdraw', '--yes');
  });
});
