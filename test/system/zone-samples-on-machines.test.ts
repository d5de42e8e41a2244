/** Today's code brings back the backup that each release took of a real zone, and a client gets answers from its services. */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import {
  documentOf,
  loadZoneSample,
  readZoneSample,
  SAMPLE_VALUES,
  SAMPLE_ZONE,
  SAMPLED_RELEASES,
  userFileOf,
  zoneFileOf,
  zoneSampleFolder,
  type ZoneSample,
} from '../releases/zone-sample.ts';
import { sampleCases } from '../sampling.ts';
import { eventually } from '../waiting.ts';
import { good } from './cli.ts';
import { kubectl, machinesOf } from './machines.ts';

/** Without it a failed step would wait for an answer, and the test would hang. */
const UNATTENDED = ['--yes', '--on-failure=keep'];
const ifSampled = sampleCases('releases with a zone sample', SAMPLED_RELEASES, 2);
const scratch = mkdtempDisposableSync(join(tmpdir(), 'zonewright-sample-'));
after(() => scratch.remove());

function zoneFile(release: string, zone: number): string {
  const file = join(scratch.path, 'zone.yaml');
  writeFileSync(file, zoneFileOf(release, zone, { recipe: 'builtin:zone' }));
  return file;
}

const load = (sample: ZoneSample) => withAws(loadContext('sandbox'), (aws) => loadZoneSample(aws, sample));

/** Builds a new zone from the backup. Returns its name. */
async function recover(release: string, sample: ZoneSample): Promise<string> {
  await load(sample);
  await good('zone', 'create', zoneFile(release, 4), `--from-backup=${SAMPLE_ZONE}`, ...UNATTENDED);
  return 'zone04';
}

/**
 * Only its own zone can restore a backup without a recovery set. A new zone of that name stands for the zone after
 * its upgrades, so the backup and the services' records get its time of creation.
 */
async function restore(release: string, sample: ZoneSample): Promise<string> {
  await good('zone', 'create', zoneFile(release, 3), ...UNATTENDED);
  const manifest = await withAws(loadContext('sandbox'), (aws) =>
    readObjectText(aws, sample.bucket, manifestKey(SAMPLE_ZONE)),
  );
  const { createdAt } = documentOf(sample, '/manifest.json');
  const objects = sample.objects
    .filter(({ key }) => /^secrets\/|^zones\/\w+\/(backups\/|revisions\/|services\.json)/.test(key))
    .map((one) => ({ ...one, body: one.body.replaceAll(createdAt, JSON.parse(manifest).createdAt) }));
  await load({ ...sample, objects });
  await good('etcd', 'restore', SAMPLE_ZONE, documentOf(sample, '/backup.json').backup, ...UNATTENDED);
  return SAMPLE_ZONE;
}

for (const release of SAMPLED_RELEASES)
  test(`the backup of ${release} comes back, and its services answer`, ifSampled(release), async (t) => {
    // Every sample has the same zone, so each needs an empty account. Baked images stay.
    await good('sandbox', 'down');
    await good('sandbox', 'up', '--speed=5');
    t.after(() => good('sandbox', 'down'));
    const sample = readZoneSample(zoneSampleFolder(release));
    const zone = await (documentOf(sample, '/recovery.json') ? recover : restore)(release, sample);

    const border = (await machinesOf(zone)).get('border-0');
    const page = async (service: string) =>
      (await fetch(`http://${border.publicIp}/${service}/`, { headers: { connection: 'close' } })).text();
    const { web, shop } = userFileOf(release, 'services.yml');
    const answer = new RegExp(`^web v1 ${web.secrets ? SAMPLE_VALUES.password : 'web-'}`);
    await eventually(async () => assert.match(await page('web'), answer), 60);
    if (shop) assert.equal(await page('shop'), 'shop v1 correct-horse\n');
    const { items } = JSON.parse(await kubectl(border, 'get', 'configmap/books', 'secret/books', '-o=json'));
    assert.deepEqual(
      items.map(({ data }) => data),
      [{ title: SAMPLE_VALUES.configMap }, { password: btoa(SAMPLE_VALUES.secret) }],
    );

    // The zone goes on from the release's own file.
    const services = join(zoneSampleFolder(release), 'services.yml');
    await good('service', 'apply', services, '--zone', zone, '--soak=1s', ...UNATTENDED);
    assert.match(await page('web'), answer);
    if (shop) assert.equal(await page('shop'), 'shop v1 correct-horse\n');
  });
