/** Promotion switches an environment's DNS records atomically, can be undone, and never overwrites foreign changes. */
import { CreateHostedZoneCommand } from '@aws-sdk/client-route-53';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { readEnvironmentDnsState } from '../../activities/cloud/store/environment.ts';
import { readLockRecord, writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { changeDnsRecords, toRecordSet, sortedRecordValues } from '../../activities/cloud/aws/record-sets.ts';
import { listHostedZoneRecords } from '../../connections/state/record-sets.ts';
import { environmentMutations } from '../../activities/dns/environment-mutations.ts';
import { manifestMutations } from '../../activities/zone/zone-manifest-mutations.ts';
import { environmentDnsQueries } from '../../activities/dns/dns-queries.ts';
import { environmentDnsRecordsHandler } from '../../activities/dns/record-handlers.ts';
import type { Dns } from '../../domain/network/dns.ts';
import type { DnsRecord } from '../../domain/resources/dns-records.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone, zoneFacts } from '../domain/zone-fixtures.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner, retryActivity } from './run-handler.ts';

const DOMAIN = 'prod.example.com';
const signal = new AbortController().signal;
const wildcardTo = (zone: string): DnsRecord => ({
  name: `*.${DOMAIN}`,
  type: 'CNAME',
  ttlSeconds: 60,
  values: [`border.${zone}.${DOMAIN}`],
});
const apex: DnsRecord = { name: DOMAIN, type: 'A', ttlSeconds: 60, values: ['192.0.2.1'] };

suite('promotion', () => {
  let cloud: Cloud;
  let hostedZoneId: string;
  let bucket: string;
  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('environment-store');
    const parent = new CreateHostedZoneCommand({ Name: DOMAIN, CallerReference: DOMAIN });
    const { HostedZone } = await cloud.clients.route53.send(parent);
    hostedZoneId = HostedZone?.Id?.replace('/hostedzone/', '') ?? '';
  });
  after(() => cloud.stop());

  const names = () => handlerRunner('environment-names', environmentDnsRecordsHandler(cloud.clients));
  const change = (Action: 'UPSERT' | 'DELETE', record: DnsRecord) =>
    changeDnsRecords(
      cloud.clients.route53,
      hostedZoneId,
      [{ Action, ResourceRecordSet: toRecordSet(record) }],
      signal,
    );
  /** Returns the values that the DNS records point at. */
  const targets = async () =>
    (await listHostedZoneRecords(cloud.clients.route53, hostedZoneId, signal))
      .filter(({ Type }) => Type === 'A' || Type === 'CNAME')
      .flatMap(sortedRecordValues);
  const moveOf = (records: DnsRecord[], before_: DnsRecord[]) => ({
    owner: uniqueOwner('environment/names'),
    plan: { hostedZoneId, records, before: before_ },
  });

  test('switches the records idempotently, and the undo restores them', async () => {
    await change('UPSERT', wildcardTo('zone02'));
    const input = moveOf([wildcardTo('zone03'), apex], [wildcardTo('zone02')]);
    const ref = await names().create(input);
    assert.deepEqual((await targets()).toSorted(), [`192.0.2.1`, `border.zone03.${DOMAIN}`]);
    assert.notEqual((await names().create(input, { attempt: 2 })).changeId, undefined);
    await retryActivity(() => names().ready({ ...input, known: ref }));
    await names().delete({ ...input, known: ref });
    assert.deepEqual(await targets(), [`border.zone02.${DOMAIN}`]);
    await names().delete(input);
    await change('DELETE', wildcardTo('zone02'));
  });

  test('does not overwrite externally changed records, in the switch or in its undo', async () => {
    const input = moveOf([wildcardTo('zone03')], []);
    const ref = await names().create(input);
    await change('UPSERT', wildcardTo('zone04'));
    await assert.rejects(names().create(input), {
      type: 'ForeignResource',
      message:
        /the records were changed outside this operation: found \*\.prod\.example\.com CNAME 60 border\.zone04/,
    });
    await names().delete({ ...input, known: ref });
    assert.deepEqual(await targets(), [`border.zone04.${DOMAIN}`]);
    await names().delete(moveOf([wildcardTo('zone04')], []));
    assert.deepEqual(await targets(), []);
  });

  test('refuses a second promotion until the lease of the first has ended', async () => {
    const { s3 } = cloud.clients;
    const holder = { workflowId: 'promote-zone04', firstRunId: 'run', type: 'PromoteZone' };
    const hold = async (operation: string) => {
      const seen = await readLockRecord(s3, bucket, 'zone04', signal);
      const holders = operation === '' ? [] : [{ ...holder, operation }];
      const number = seen.holding.number + 1;
      await writeLockRecord(s3, bucket, { ...seen.holding, number, operation, holders }, seen, signal);
    };
    const note = (operation: string, zone: string) =>
      inActivity(() =>
        environmentMutations(cloud.clients)['environment.note']({
          bucket,
          operation,
          promoted: 'zone02',
          promotion: { zone, operation },
          updatedAt: '2026-01-01T00:00:00.000Z',
        }),
      );
    await hold('one');
    await note('one', 'zone04');
    await note('one', 'zone04');
    await assert.rejects(note('two', 'zone03'), {
      type: 'Conflict',
      message: /"one" is pointing them at zone "zone04"/,
    });
    await hold('');
    await note('two', 'zone03');
    const { record } = (await readEnvironmentDnsState(s3, bucket, signal)) ?? {};
    assert.deepEqual([record?.promoted, record?.promotion?.operation], ['zone02', 'two']);
  });

  const hold = async (zone: string, changes: Partial<ZoneManifest> = {}, dns: Dns = SETTINGS.dns) => {
    const name = { bucket, key: manifestKey(zone) };
    const Body = JSON.stringify({ ...activeZone(), zone, ...changes });
    await cloud.clients.s3.send(new PutObjectCommand({ Bucket: name.bucket, Key: name.key, Body }));
    const change_ = { ...name, operation: 'destroy', at: '2026-01-01T00:00:00.000Z' };
    return inActivity(() =>
      manifestMutations(cloud.clients, { dns })['manifest.hold']({ ...change_, state: 'destroying' }),
    );
  };

  test('refuses to destroy a zone that is promoted or being promoted', async () => {
    await assert.rejects(hold('zone02'), { type: 'Conflict', message: /it is the promoted zone/ });
    await assert.rejects(hold('zone03'), { type: 'Conflict', message: /"two" began to promote it/ });
    await hold('zone04');
  });

  test('refuses to destroy a zone that a manually created record points at', async () => {
    const zone = { domain: `zone05.${DOMAIN}`, facts: zoneFacts({ environmentHostedZoneId: hostedZoneId }) };
    const shop = { ...wildcardTo('zone05'), name: `shop.${DOMAIN}` };
    await change('UPSERT', shop);
    await assert.rejects(hold('zone05', zone), {
      type: 'Conflict',
      message: /point at it: shop\.prod\.example\.com$/,
    });
    const findRecords = environmentDnsQueries(cloud.clients, SETTINGS)['names.led'];
    assert.deepEqual(await inActivity(() => findRecords({ bucket, zone: 'zone05', names: [] })), {
      names: [shop.name],
    });
    await change('DELETE', shop);
    await hold('zone05', zone);
  });

  test('refuses to destroy a zone that externally hosted records point at', async () => {
    const { environmentHostedZoneId: _, ...facts } = zoneFacts();
    const dnsPointingAt = (zone: string): Dns => ({
      resolve: async (name, type) =>
        name !== DOMAIN && type === 'CNAME' ? [...wildcardTo(zone).values] : [],
      askAuthority: () => assert.fail('only resolvers should be queried'),
    });
    const zone = { domain: `zone05.${DOMAIN}`, facts };
    await assert.rejects(hold('zone05', zone, dnsPointingAt('zone05')), {
      type: 'Conflict',
      message: /point at it: \*\.prod\.example\.com$/,
    });
    await hold('zone05', zone, dnsPointingAt('zone06'));
  });
});
