/** Checks every certificate of a zone against the RFCs with zlint. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signPublicKey, requireStrongKey } from '../../activities/pki/sign-request.ts';
import { rbacGroupForAccessLevel } from '../../domain/access.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { authorityProfiles } from '../../domain/pki/authorities.ts';
import { MACHINE_ROLES } from '../../domain/pki/facts.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { skipWithout } from '../optional-tools.ts';
import { deadlineMs } from '../waiting.ts';

const DOMAIN = 'zone03.prod.example.com';
const facts = {
  domain: DOMAIN,
  slot: 0,
  instanceId: 'i-0123456789abcdef0',
  privateIp: '172.16.0.70',
  serviceCidr: '10.96.0.0/16',
};
const userProfile = {
  id: 'alice',
  commonName: 'alice@example.com',
  organization: rbacGroupForAccessLevel('view'),
  dnsNames: [],
  ipAddresses: [],
  usages: ['client'] as const,
  lifetimeDays: 1 / 24,
};

const skip = await skipWithout('zlint');

test('no certificate violates an RFC rule', { skip, timeout: deadlineMs(900) }, async (t) => {
  const zlint = await obtainToolByName('zlint');
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-lint-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const { publicKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const authorities = await Promise.all(
    authorityProfiles(DOMAIN).map((profile) => createSelfSignedCa(profile, profile.lifetimeDays)),
  );
  const [authority] = authorities;
  assert.ok(authority);
  const profiles = [...MACHINE_ROLES.flatMap((role) => certificateProfiles({ ...facts, role })), userProfile];
  const signed = profiles.map((profile) =>
    signPublicKey(requireStrongKey(publicKey, profile.id), {
      profile,
      authority,
      notBefore: new Date(),
      serial: newSerial(),
    }),
  );
  // Select lints by name, because -includeSources in this zlint version does not accept RFC8813.
  const lints = execFileSync(zlint, ['-list-lints-json'], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { name: string; source: string })
    .filter(({ source }) => ['RFC5280', 'RFC5480', 'RFC5891', 'RFC8813'].includes(source))
    .map(({ name }) => name);
  const faults = [...authorities.map(({ certificatePem }) => certificatePem), ...signed].flatMap(
    (pem, at) => {
      const file = join(folder, `${at}.pem`);
      writeFileSync(file, pem);
      const answer = execFileSync(zlint, ['-includeNames', lints.join(), file], {
        encoding: 'utf8',
      });
      const results = Object.entries(JSON.parse(answer) as Record<string, { readonly result: string }>);
      assert.ok(results.length > 50, 'zlint ran the lints');
      const name = profiles[at - authorities.length]?.id ?? 'authority';
      return results
        .filter(([, { result }]) => /error|fatal/.test(result))
        .map(([rule]) => `${name}: ${rule}`);
    },
  );
  assert.deepEqual(faults, []);
});
