/** The plans of zones that encrypt their Secrets, and the images that can. */
import assert from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { deriveSecretboxKey } from '../../activities/pki/secrets-encryption.ts';
import { assertApiServerCanEncrypt } from '../../agents/join/secrets-encryption.ts';
import { apiServerCommandOfRecipe } from '../../planning/recipes/api-server-command.ts';
import { updatePlanText } from '../../planning/updates/update-plan.ts';
import type { Costs } from '../../domain/costs.ts';
import { createsEncryptingDirector } from '../../domain/image/encryption-support.ts';
import { BAKE_TAG, ENCRYPTION_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { hasEncryptionFlags } from '../../domain/pki/secrets-encryption.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import {
  restoreEncryptsSecrets,
  secretsEncryptionWarnings,
  withEncryptSecrets,
} from '../../domain/plans/zone/encrypt-secrets.ts';
import { planJoin } from '../../domain/plans/node/join.ts';
import { planUpdate, summarizeUpdatePlan } from '../../domain/plans/zone/update.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { machineConfig } from '../agents/machine-fixture.ts';
import { unitText } from '../agents/unit-files.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { assertImagesSupported } from '../../domain/zone/state/supported-machines.ts';

const KEY_STEP = 'pki/secrets-encryption';
const specWith = (encryptSecrets?: boolean) =>
  withEncryptSecrets(zoneSpec({ director: { instanceType: 't3.medium', count: 3 } }), encryptSecrets);
const zoneWith = (encryptSecrets?: boolean): ZoneManifest =>
  activeZone(specWith(encryptSecrets)).manifest ?? assert.fail();
const update = (manifest: ZoneManifest, encryptSecrets?: boolean) =>
  planUpdate(manifest, { spec: specWith(encryptSecrets), imageId: manifest.imageId }, nodeUserData);
const replacedBy = (plan: ReturnType<typeof update>) =>
  plan.moves.flatMap(({ remove }) => remove?.machine ?? []);

test('a new zone gets the key only with the setting, and only its directors are told', () => {
  const stepsOf = (encryptSecrets?: boolean) =>
    planZone(specWith(encryptSecrets), zoneFacts(), nodeUserData).steps;
  assert.deepEqual(stepsOf(false), stepsOf());
  assert.doesNotMatch(JSON.stringify(stepsOf()), /encryptSecrets|secrets-encryption/);
  const steps = stepsOf(true);
  const told = steps.filter(({ plan }) => JSON.stringify(plan).includes('encryptSecrets'));
  assert.deepEqual(
    told.map(({ step }) => step),
    [0, 1, 2].flatMap((slot) =>
      ['instance', 'certificates'].map((name) => `machines/director-${slot}/${name}`),
    ),
  );
  assert.ok(steps.some(({ step }) => step === KEY_STEP));
  for (const { kind, after } of told)
    if (kind === 'machine-certificates') assert.ok(after?.includes(KEY_STEP));
});

test('a director that joins an encrypted zone gets the key, and a worker node does not', () => {
  const manifest = activeZone(withEncryptSecrets(zoneSpec(), true)).manifest ?? assert.fail();
  assert.ok(createsEncryptingDirector(planJoin(manifest, { role: 'director' }, nodeUserData)));
  assert.ok(!createsEncryptingDirector(planJoin(manifest, { role: 'worker', pool: 0 }, nodeUserData)));
  assert.ok(!createsEncryptingDirector(manifest));
});

test('a zone file without the setting changes nothing', () => {
  for (const stored of [undefined, false, true]) {
    const { moves, encryption, encryptSecrets } = update(zoneWith(stored));
    assert.deepEqual([moves, encryption, encryptSecrets], [[], undefined, stored]);
  }
});

test('turning it on creates the key, and replaces each director once after a backup', () => {
  for (const stored of [undefined, false]) {
    const plan = update(zoneWith(stored), true);
    assert.deepEqual(
      plan.encryption?.key.map(({ step }) => step),
      [KEY_STEP],
    );
    assert.deepEqual(replacedBy(plan), ['director-0', 'director-1', 'director-2']);
    assert.equal(plan.moves.filter(createsEncryptingDirector).length, 3);
    assert.ok(summarizeUpdatePlan(plan).backsUp);
  }
});

test('the plan says why directors are replaced, and what older backups hold', () => {
  const manifest = zoneWith();
  const costs = { monthly: null, unpriced: [] } as unknown as Costs;
  const impact = { costs: { before: costs, after: costs }, quotas: [], services: [] };
  const text = updatePlanText(update(manifest, true), manifest, impact);
  assert.match(text, /directors that lack the key are replaced/);
  assert.match(text, /backups taken before .* still hold unencrypted Secrets/);
});

test('an interrupted update continues with the directors that lack the key, then with the rewrite', () => {
  const plain = zoneWith();
  const encrypted = { ...zoneWith(true), secretsEncryption: 'started' } as const;
  const isOld = ({ step }: { step: string }) => step.startsWith('machines/director-2/');
  const made = [...encrypted.made.filter((entry) => !isOld(entry)), ...plain.made.filter(isOld)];
  const half = update({ ...encrypted, made });
  assert.deepEqual([replacedBy(half), half.encryption], [['director-2'], { key: [] }]);
  assert.deepEqual([replacedBy(update(encrypted)), update(encrypted).encryption], [[], { key: [] }]);
  assert.equal(update({ ...encrypted, secretsEncryption: 'finished' }).encryption, undefined);
});

test('a restore encrypts Secrets only where a backup may hold unencrypted ones', () => {
  const started = { ...zoneWith(true), secretsEncryption: 'started' } as const;
  const finished = { ...started, secretsEncryption: 'finished' } as const;
  const zones = [zoneWith(), zoneWith(true), started, finished];
  assert.deepEqual(zones.map(restoreEncryptsSecrets), [false, false, true, true]);
  assert.deepEqual(
    zones.map((zone) => secretsEncryptionWarnings(zone).length),
    [0, 0, 1, 0],
  );
});

test('turning it off is refused, and the other keys of "kubernetes" stay fixed', () => {
  assert.throws(() => update(zoneWith(true), false), /kubernetes\.encryptSecrets.*cannot be turned off/s);
  const spec = specWith(true);
  const wanted = {
    spec: { ...spec, kubernetes: { ...spec.kubernetes, podCidr: '10.1.0.0/16' } },
    imageId: 'ami-0',
  };
  assert.throws(() => planUpdate(zoneWith(), wanted, nodeUserData), /kubernetes\.podCidr/);
});

test('an image that is known to lack support is refused with the remedy', () => {
  const check = (tags: Record<string, string>, encrypts: boolean) => () =>
    assertImagesSupported('zone03', new Map([['ami-1', tags]]), encrypts);
  const baked = { [BAKE_TAG]: 'id', [RELEASE_TAG]: ZONEWRIGHT_VERSION };
  assert.throws(check(baked, true), /ami-1 was baked from a recipe whose.*zone update FILE --image/s);
  assert.doesNotThrow(check(baked, false));
  assert.doesNotThrow(check({ ...baked, [ENCRYPTION_TAG]: 'true' }, true));
  assert.doesNotThrow(check({}, true));
});

const UNIT = unitText('kube-apiserver.service');
const OLD_UNIT = UNIT.replaceAll(/^.*--encryption-provider.*\n/gm, '');

test("a recipe supports it only if the API server's effective command has the flags", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-units-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const supports = (...texts: string[]) =>
    apiServerCommandOfRecipe(
      texts.map((text, at) => {
        const file = join(folder, String(at));
        writeFileSync(file, text);
        const dropIn = `root/etc/systemd/system/kube-apiserver.service.d/${at}.conf`;
        return { path: at === 0 ? 'units/kube-apiserver.service' : dropIn, file, mode: 0o644 };
      }),
    ).then(hasEncryptionFlags);
  assert.equal(await supports(UNIT), true);
  assert.equal(await supports(UNIT, '[Service]\nLimitNOFILE=1\n'), true);
  assert.equal(await supports(OLD_UNIT, UNIT), true);
  assert.equal(await supports(), false);
  assert.equal(await supports(OLD_UNIT), false);
  assert.equal(await supports(UNIT, OLD_UNIT), false);
  assert.equal(await supports(UNIT.replace('  --encryption-provider-config=', '#$&')), false);
  assert.equal(
    await supports(UNIT.replace('--profiling', '--encryption-provider-config=/kms.yaml $&')),
    false,
  );
});

test('a director of an encrypted zone refuses to join if its API server lacks the flags', async () => {
  const plain = machineConfigSchema.parse(machineConfig('director'));
  const config = { ...plain, cluster: { ...plain.cluster, encryptSecrets: true as const } };
  const machine = (text: string) => ({ readUnitCommand: async () => text });
  await assert.rejects(
    assertApiServerCanEncrypt(machine(OLD_UNIT), config),
    /to have the flags --encryption/,
  );
  await assert.doesNotReject(assertApiServerCanEncrypt(machine(UNIT), config));
  await assert.doesNotReject(assertApiServerCanEncrypt(machine(OLD_UNIT), plain));
});

test('the derivation of the key never changes, because stored Secrets depend on it', () => {
  const pem = (d: string) => {
    const jwk = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey.export({ format: 'jwk' });
    return String(
      createPrivateKey({ key: { ...jwk, d }, format: 'jwk' }).export({ type: 'pkcs8', format: 'pem' }),
    );
  };
  // Computed with `openssl kdf … HKDF` for the private exponent 0x010203.
  assert.deepEqual(deriveSecretboxKey(pem('AQID')), {
    name: 'key-038a95b3',
    secret: 'FLxcco/y9WpazxWQnbniMSBDB/BBg5Tv3jsvqpSAcF0=',
  });
  assert.notEqual(deriveSecretboxKey(pem('AQIE')).name, 'key-038a95b3');
});
