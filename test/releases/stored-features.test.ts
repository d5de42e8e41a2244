/** Today's code uses what the optional features of each release stored. `stored.test.ts` checks that no value is lost. */
import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { globSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { readRecoverySet } from '../../activities/cloud/store/recovery-sets.ts';
import { decryptWithKmsDataKey } from '../../activities/cloud/store/sealing.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { readOAuth2ClientSecret } from '../../activities/pki/oauth2-clients.ts';
import { decryptForMachine } from '../../agents/host/open-sealed.ts';
import { accessAuditRecordKey } from '../../domain/access.ts';
import { expiryOfSpentProof } from '../../domain/approvals/proof-store.ts';
import { encryptionKeyOfRecoverySet } from '../../domain/backups/recovery-set.ts';
import { describeCopy } from '../../domain/backups/replica.ts';
import { borrowedBackupsPrefix } from '../../domain/objects/source.ts';
import { scheduleOptions, storedScheduleSchema } from '../../domain/schedules.ts';
import { requestIdForServiceSecrets } from '../../domain/services/spec/secrets.ts';
import { resourceSecretsKey } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { memoryCloud } from './memory-cloud.ts';
import { readSamples } from './stored-documents.ts';

const RELEASES = join(import.meta.dirname, '../fixtures/releases');
const [bucket, zone] = ['zonewright-dev', 'zone03'];
const { signal } = new AbortController();

for (const folder of globSync('*/stored/features', { cwd: RELEASES })) {
  const open = (feature: string) => {
    const samples = [...readSamples(join(RELEASES, folder, feature))];
    const { clients, put } = memoryCloud();
    for (const [key, text] of samples) put(key, text);
    const find = (part: string) => samples.find(([key]) => key.includes(part)) ?? assert.fail(part);
    return { clients, samples, find };
  };

  describe(folder, () => {
    test('a copy in the replica is proven', () => {
      const { samples, find } = open('replica');
      const [key, text] = find('copy.json');
      const name = { zone, domain: `${zone}.dev.zonewright.test`, backup: basename(dirname(key)) };
      const versions = samples.map(([one]) => ({ key: one, versionId: 'null' }));
      assert.equal(describeCopy(name, text, versions).state, 'proven');
    });

    test('a borrowed backup has the key for its Secrets', async () => {
      const place = { bucket, folder: `${borrowedBackupsPrefix('zone04')}run/` };
      const set = await readRecoverySet(open('borrowed-backup').clients.s3, place, signal);
      assert.match(encryptionKeyOfRecoverySet(set!)?.key ?? '', /secrets-encryption\/key\.sealed$/);
    });

    test('an access record and a spent proof are where they are looked for', () => {
      const { find } = open('identity');
      const [key, text] = find('/access/');
      assert.equal(accessAuditRecordKey(zone, JSON.parse(text)), key);
      assert.ok(expiryOfSpentProof(find('/spent/')[0]) > Date.parse(JSON.parse(text).issuedAt));
    });

    test("a machine's secrets decrypt to those of the stored OAuth client", async () => {
      const { clients, find } = open('secrets');
      const sealed = JSON.parse(find('/secrets/web.json')[1]);
      const [, key] = find('machine-key.pem');
      const values = JSON.parse(decryptForMachine(sealed, requestIdForServiceSecrets('web'), key));
      assert.equal(values.length, 2);
      for (const one of values)
        assert.deepEqual(
          await readOAuth2ClientSecret(clients, bucket, { zone, service: 'web' }, one, signal),
          one,
        );
    });

    test('the Secrets of initial resources decrypt', async () => {
      const { clients, find } = open('secrets');
      const [key, text] = find(resourceSecretsKey(zone));
      const opened = await decryptWithKmsDataKey(clients.kms, JSON.parse(text), `${bucket}/${key}`, signal);
      assert.match(opened, /stringData/);
    });

    test('the keys of each rotation phase open', async () => {
      const expected = { trust: 'next', use: 'previous', drop: 'retired' };
      const place = { bucket, prefix: `zones/${zone}/pki`, profile: 'secrets-encryption' };
      for (const [phase, state] of Object.entries(expected)) {
        const pair = await loadCaKeyPair(open(`rotation-${phase}`).clients, place, signal);
        assert.deepEqual(
          pair.keyset.others?.map((one) => one.state),
          [state],
        );
        assert.ok(new X509Certificate(pair.certificatePem).checkPrivateKey(createPrivateKey(pair.keyPem)));
      }
    });

    test('a cron schedule is recreated with its time and time zone', () => {
      const stored = storedScheduleSchema.parse(JSON.parse(open('calendar').find('schedules/')[1]));
      const { cronExpressions, timezone } = scheduleOptions(stored).spec;
      assert.deepEqual([cronExpressions?.[0]?.slice(0, 5), timezone], ['30 2 ', 'Europe/Berlin']);
    });
  });
}
