/** Granting users access to a zone. The AWS API proxy verifies each STS signature as AWS does. */
import { CreateRoleCommand } from '@aws-sdk/client-iam';
import { AssumeRoleCommand, STSClient } from '@aws-sdk/client-sts';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import { accessMutations } from '../../activities/pki/access-mutations.ts';
import { listObjectVersions, readObject } from '../../activities/cloud/store/objects.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { signIdentityProof } from '../../clients/access/credentials.ts';
import {
  IDENTITY_PROOF_HEADER,
  type AccessRequest,
  type UserAccessCertificates,
  type AccessUsers,
} from '../../domain/access.ts';
import { ADMIN, REGION, TRUSTS_ACCOUNT } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, inActivity, uniqueOwner } from './run-handler.ts';
import { signInEmergency } from '../../clients/access/emergency.ts';

const ACCOUNT = '123456789012';
const ADMIN_ARN = `arn:aws:iam::${ACCOUNT}:user/sandbox-admin`;
const BOB_ARN = `arn:aws:sts::${ACCOUNT}:assumed-role/platform/bob`;
const PEOPLE: AccessUsers = {
  'alice@example.com': { aws: ADMIN_ARN, may: 'cluster-admin' },
  bob: { aws: BOB_ARN, may: 'view' },
};
const { publicKey } = generateKeyPairSync('rsa', {
  modulusLength: 2048,
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});
const subject = { zone: 'zone03', publicKey };
const { signal } = new AbortController();

suite('user access to a zone', () => {
  let cloud: Cloud;
  let bucket: string;
  let alice: STSClient;

  before(async () => {
    cloud = await startCloud();
    bucket = await cloud.bucket('zone-store');
    alice = new STSClient({ region: REGION, endpoint: cloud.front.url, credentials: ADMIN });
    const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
    for (const profile of ['kubernetes', 'ssh-hosts', 'ssh-people']) {
      const plan = { bucket, prefix: 'zones/zone03/pki', profile, zone: 'zone03.prod.example.com' };
      await authorities.create({ owner: uniqueOwner(`pki/${profile}`), plan });
    }
  });
  after(async () => {
    alice.destroy();
    await cloud.stop();
  });

  const grant = (
    request: AccessRequest,
    people: AccessUsers | undefined = PEOPLE,
  ): Promise<UserAccessCertificates> =>
    inActivity(() => accessMutations(cloud.clients, { bucket, people })['access.grant'](request));

  /** Returns an STS client for an assumed-role session, like that of a user who has signed in to AWS. */
  async function sessionOf(name: string): Promise<STSClient> {
    const role = { RoleName: 'platform', AssumeRolePolicyDocument: TRUSTS_ACCOUNT };
    await cloud.clients.iam.send(new CreateRoleCommand(role)).catch(() => undefined);
    const { Credentials } = await alice.send(
      new AssumeRoleCommand({ RoleArn: `arn:aws:iam::${ACCOUNT}:role/platform`, RoleSessionName: name }),
    );
    const credentials = {
      accessKeyId: Credentials?.AccessKeyId ?? '',
      secretAccessKey: Credentials?.SecretAccessKey ?? '',
      sessionToken: Credentials?.SessionToken ?? '',
    };
    return new STSClient({ region: REGION, endpoint: cloud.front.url, credentials });
  }

  test('issues a one-hour certificate for the identity that STS reports, and records the grant', async () => {
    const pass = await grant({ ...subject, proof: await signIdentityProof(alice, subject) });
    const certificate = new X509Certificate(pass.certificate);
    assert.equal(certificate.subject, 'O=zonewright:cluster-admin\nCN=alice@example.com');
    assert.ok(certificate.verify(new X509Certificate(pass.authority).publicKey));
    assert.ok(certificate.publicKey.export({ type: 'spki', format: 'pem' }) === publicKey);
    const lifetimeMs = Date.parse(certificate.validTo) - Date.now();
    assert.ok(lifetimeMs > 3_590_000 && lifetimeMs <= 3_600_000, `${lifetimeMs} ms`);
    const records = await listObjectVersions(cloud.clients.s3, bucket, 'zones/zone03/access/', signal);
    const record = await readObject(cloud.clients.s3, { bucket, key: records[0]?.key ?? '' }, signal);
    const { format, person, aws, expiresAt, serial } = JSON.parse(record?.text ?? '{}');
    assert.equal(format, 1);
    assert.deepEqual([person, aws, expiresAt], ['alice@example.com', ADMIN_ARN, pass.expiresAt]);
    assert.equal(serial, certificate.serialNumber.toLowerCase());
  });

  test('in an emergency only a cluster-admin signs, unless the policy forbids it, and that is recorded', async () => {
    const context = {
      name: 'prod',
      temporal: {},
      aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
      store: { bucket },
      people: PEOPLE,
    };
    const sign = (more) => signInEmergency({ ...context, ...more }, subject, new Error('no answer'));
    for (const may of ['edit', 'view', 'none'])
      assert.equal(await sign({ people: { alice: { aws: ADMIN_ARN, may } } }), undefined);
    assert.equal(await sign({ people: {} }), undefined);
    // A user's own context does not count for an installed control plane.
    assert.equal(await sign({ temporal: { awsIdentity: true } }), undefined);
    await assert.rejects(sign({ approvals: { emergencyAccess: false } }), /emergencyAccess/);
    const serial = new X509Certificate((await sign({})).certificate).serialNumber.toLowerCase();
    const records = await listObjectVersions(cloud.clients.s3, bucket, 'zones/zone03/access/', signal);
    const { key } = records.find((one) => one.key.includes(serial));
    assert.equal(
      JSON.parse((await readObject(cloud.clients.s3, { bucket, key }, signal)).text).emergency,
      'no answer',
    );
  });

  test('issues an SSH certificate that OpenSSH reads correctly', async () => {
    const session = await sessionOf('bob');
    const pass = await grant({ ...subject, proof: await signIdentityProof(session, subject) });
    const shown = execFileSync('ssh-keygen', ['-L', '-f', '-'], {
      input: pass.sshCertificate,
      encoding: 'utf8',
    });
    assert.match(shown, /Type: ssh-rsa-cert-v01@openssh\.com user certificate/);
    assert.match(shown, /Signing CA: RSA SHA256:\S+ \(using rsa-sha2-512\)/);
    assert.match(shown, /Key ID: "bob"/);
    assert.match(shown, /Principals: \n\s+view\n/);
    assert.match(
      shown,
      /Critical Options: \(none\)\n\s+Extensions: \n\s+permit-port-forwarding\n\s+permit-pty/,
    );
    session.destroy();
  });

  test('refuses unlisted users, invalid identity proofs and short keys', async () => {
    const proof = await signIdentityProof(alice, subject);
    const mallory = await sessionOf('mallory');
    const own = generateKeyPairSync('rsa', { modulusLength: 2048 }).publicKey.export({
      type: 'spki',
      format: 'pem',
    }) as string;
    const forged = { ...subject, publicKey: own };
    const tampered = {
      ...proof,
      [IDENTITY_PROOF_HEADER]: (await signIdentityProof(mallory, forged))[IDENTITY_PROOF_HEADER] ?? '',
    };
    const unsignedHeader = {
      ...proof,
      authorization: (proof['authorization'] ?? '').replace(`;${IDENTITY_PROOF_HEADER}`, ''),
    };
    const cases: readonly [string, AccessRequest, RegExp][] = [
      [
        'an unlisted user',
        { ...subject, proof: await signIdentityProof(mallory, subject) },
        /assumed-role\/platform\/mallory/,
      ],
      ['a proof for another key', { ...forged, proof }, /not signed for this zone and key/],
      ['a proof for another zone', { ...subject, zone: 'zone04', proof }, /not signed for this zone and key/],
      ['a proof with a replaced header', { ...forged, proof: tampered }, /signature/],
      [
        'a proof whose header is not signed',
        { ...subject, proof: unsignedHeader },
        /not signed for this zone and key/,
      ],
      ['no proof', { ...subject, proof: {} }, /not signed for this zone and key/],
    ];
    for (const [what, request, message] of cases) await assert.rejects(grant(request), message, what);
    await assert.rejects(
      grant({ ...subject, proof }, {}),
      /not listed under "people"/,
      'no users are listed',
    );
    const weak = generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey;
    const short = { ...subject, publicKey: weak.export({ type: 'spki', format: 'pem' }) as string };
    await assert.rejects(grant({ ...short, proof: await signIdentityProof(alice, short) }), /has 1024 bits/);
    mallory.destroy();
  });
});
