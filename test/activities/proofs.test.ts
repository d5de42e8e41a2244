/** `actor.verify`, run with the pki worker's own IAM policy. The AWS API proxy verifies each STS signature as AWS does. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { STSClient } from '@aws-sdk/client-sts';
import { MockActivityEnvironment } from '@temporalio/testing';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { listObjectVersions, putObject } from '../../activities/cloud/store/objects.ts';
import { accessMutations } from '../../activities/pki/access-mutations.ts';
import { maintainProofStore } from '../../activities/pki/proof-key.ts';
import {
  newClaim,
  readProofPublicKey,
  sealHeaders,
  signClaim,
  signStsRequest,
} from '../../connections/proofs.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { IDENTITY_PROOF_HEADER, type AccessUsers } from '../../domain/access.ts';
import { PROOF_PRIVATE_KEY, SPENT_PROOFS_FOLDER, spentProofKey } from '../../domain/approvals/proof-store.ts';
import {
  claimSignedText,
  controlSubject,
  startSubject,
  type ActorVerification,
  type Proof,
  type ProofClaim,
  type ProofSubject,
} from '../../domain/approvals/proof.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../sandbox/worker-roles.ts';
import { ACCOUNT, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { sessionArn, signIn, type SessionCredentials } from './aws-sessions.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { inActivity } from './run-handler.ts';

const bucket = 'zone-store';
const people: AccessUsers = { bob: { aws: sessionArn('bob'), may: 'view' } };
const operation = { workflowId: 'destroy-zone03', run: 'first-run', type: 'DestroyZone' };
const answer = { actor: 'bob@laptop', reason: 'reviewed', question: 'approve-0123', choice: 'approve' };
const approval = controlSubject(operation, 'decide', answer);
const BOB = { verified: true, person: 'bob', aws: sessionArn('bob') };
const { signal } = new AbortController();

let cloud: Cloud;
let pki: WorkerAwsClients;
let bob: SessionCredentials;
let publicKey: string;

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const place = { region: REGION, accountId: ACCOUNT, bucket };
  await createIamRolesForTemporalWorkers(awsConnectionOf(cloud), place);
  const aws = { ...cloud.aws, roles: workerRoleArns(place) };
  pki = createAwsClients({ ...awsConnectionOf({ aws }, 'pki'), requestTimeoutMs: 60_000 });
  bob = await signIn(cloud, 'bob');
  // Three replicas start at the same time.
  await Promise.all([1, 2, 3].map(() => maintainProofStore(pki, { bucket, wantsProofs: true }, signal)));
  publicKey = (await readProofPublicKey(cloud.clients, bucket)) ?? '';
});
after(async () => {
  for (const client of Object.values(pki)) client.destroy();
  await cloud.stop();
});

const stsOf = (credentials: SessionCredentials): STSClient =>
  new STSClient({ region: REGION, endpoint: cloud.front.url, credentials });

const sign = (claim: Partial<ProofClaim> = {}, credentials = bob): Promise<Proof> =>
  signClaim(stsOf(credentials), publicKey, { ...newClaim('prod', approval), ...claim });

interface Delivery {
  readonly subject?: ProofSubject;
  readonly message?: string;
  readonly runId?: string;
  readonly at?: number;
}

function verify(proof: unknown, delivery: Delivery = {}): Promise<ActorVerification> {
  const { subject = approval, message = 'update-1', runId = 'run-1', at = Date.now() } = delivery;
  const activity = accessMutations(pki, { bucket, environment: 'prod', people })['actor.verify'];
  const workflowExecution = { workflowId: subject.workflowId, runId };
  const environment = new MockActivityEnvironment({ scheduledTimestampMs: at, workflowExecution });
  // As through Temporal, which drops undefined fields.
  return environment.run(activity, JSON.parse(JSON.stringify({ proof, subject, message })));
}

async function refusal(proof: unknown, delivery?: Delivery): Promise<string> {
  const result = await verify(proof, delivery);
  assert.ok(!result.verified, 'expected a refusal');
  return result.reason;
}

const keysBelow = async (prefix: string): Promise<string[]> =>
  (await listObjectVersions(cloud.clients.s3, bucket, prefix, signal)).map(({ key }) => key);

test('replicas that start together share one key', async () => {
  assert.deepEqual(await keysBelow(PROOF_PRIVATE_KEY), [PROOF_PRIVATE_KEY]);
  const describe = accessMutations(pki, { bucket, people })['actor.describe'];
  const described = await inActivity(() => describe({ aws: sessionArn('bob') }));
  assert.deepEqual(described, { person: 'bob', may: 'view', publicKey });
});

test('names the signer that STS reports, and the Slack user for whom it vouches', async () => {
  assert.deepEqual(await verify(await sign()), BOB);
  const subject = controlSubject(operation, 'decide', { ...answer, actor: 'slack:U123' });
  assert.deepEqual(await verify(await sign(subject), { subject }), { ...BOB, slackUser: 'U123' });
});

test('a proof serves one message, however often the activity runs for it', async () => {
  const proof = await sign();
  assert.deepEqual([await verify(proof), await verify(proof)], [BOB, BOB]);
  assert.match(await refusal(proof, { message: 'update-2' }), /already been used/);
  assert.match(await refusal(proof, { runId: 'run-2' }), /already been used/);
  assert.deepEqual(await verify(await sign()), BOB, 'a client that retries the request signs it again');
  const raced = await sign();
  const results = await Promise.all(['a', 'b', 'c'].map((message) => verify(raced, { message })));
  assert.equal(results.filter(({ verified }) => verified).length, 1);
});

test('refuses a proof for anything but what was signed', async () => {
  const proof = await sign();
  const cases: readonly [string, ProofSubject][] = [
    ['operation', controlSubject({ ...operation, workflowId: 'destroy-zone04' }, 'decide', answer)],
    ['run of the operation', controlSubject({ ...operation, run: 'later' }, 'decide', answer)],
    ['type of operation', controlSubject({ ...operation, type: 'WipeZone' }, 'decide', answer)],
    ['action', controlSubject(operation, 'resume', answer)],
    ['question', controlSubject(operation, 'decide', { ...answer, question: 'approve-4567' })],
    ['answer', controlSubject(operation, 'decide', { ...answer, choice: 'reject' })],
    ['Slack user', controlSubject(operation, 'decide', { ...answer, actor: 'slack:U123' })],
    ['message', controlSubject(operation, 'decide', { ...answer, reason: 'another reason' })],
  ];
  for (const [what, subject] of cases) {
    assert.equal(await refusal(proof, { subject }), `the request was signed for another ${what}`);
    const altered = { ...proof, claim: { ...proof.claim, ...subject } };
    assert.match(await refusal(altered, { subject }), /signature does not cover the claim/, what);
  }
  assert.match(await refusal(await sign({ environment: 'staging' })), /another environment/);
  assert.deepEqual(await verify(proof), BOB, 'a refusal does not spend the proof');
});

test('a start is bound to its plan and its whole input', async () => {
  const input = { actor: 'bob', zone: 'zone03', approvedPlan: 'abc' };
  const proof = await sign({
    run: undefined,
    question: undefined,
    choice: undefined,
    ...startSubject(operation, input),
  });
  const sent = (more: object): Delivery => ({
    subject: startSubject(operation, { ...input, proof, ...more }),
  });
  assert.match(await refusal(proof, sent({ approvedPlan: 'def' })), /another plan/);
  assert.match(await refusal(proof, sent({ zone: 'zone04' })), /another message/);
  assert.deepEqual(await verify(proof, sent({})), BOB);
});

test('refuses an expired proof, an extended one, and one that would live too long', async () => {
  const proof = await sign();
  const at = Date.now() + 11 * MINUTE;
  assert.match(await refusal(proof, { at }), /^the signed request expired at/);
  const expiresAt = new Date(at + MINUTE).toISOString();
  assert.match(await refusal({ ...proof, claim: { ...proof.claim, expiresAt } }, { at }), /does not cover/);
  assert.match(await refusal(await sign({ expiresAt: new Date(at + HOUR).toISOString() })), /too long/);
});

test('refuses forged proofs, unlisted signers and expired credentials', async () => {
  const brief = await signIn(cloud, 'bob', 1);
  const expired = sleep(1_100);
  const guessed = await sign({}, { ...bob, secretAccessKey: 'a guess' });
  assert.equal(
    await refusal(guessed),
    'AWS STS rejected the signature (SignatureDoesNotMatch); run "zonewright context login"',
  );
  const claim = newClaim('prod', approval);
  const other = await signStsRequest(stsOf(bob), 'another purpose');
  const reused = { ...other, [IDENTITY_PROOF_HEADER]: sha256Hex(claimSignedText(claim)) };
  assert.match(await refusal({ claim, sealed: sealHeaders(publicKey, reused) }), /SignatureDoesNotMatch/);
  const { publicKey: foreign } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const foreignPem = foreign.export({ type: 'spki', format: 'pem' }) as string;
  assert.match(await refusal(await signClaim(stsOf(bob), foreignPem, claim)), /not encrypted for this/);
  const { sealed } = await signClaim(stsOf(bob), publicKey, claim);
  const cut = { ...sealed, ciphertext: sealed.ciphertext.slice(4) };
  assert.match(await refusal({ claim, sealed: cut }), /was altered/);
  for (const malformed of [null, 'bob', { claim }]) assert.match(await refusal(malformed), /malformed/);
  assert.match(await refusal(await sign({}, await signIn(cloud, 'mallory'))), /mallory" is not listed/);
  await expired;
  assert.match(await refusal(await sign({}, brief)), /\(ExpiredToken\); run "zonewright context login"/);
});

test('an outage of STS is retried, and does not refuse the proof', async () => {
  const proof = await sign();
  const match = { service: 'sts', action: 'GetCallerIdentity', times: 1 };
  await cloud.front.fault({ match, effect: { kind: 'error', code: 'InternalFailure', status: 500 } });
  await assert.rejects(verify(proof), { type: 'CloudUnavailable', nonRetryable: false });
  assert.deepEqual(await verify(proof), BOB);
});

test('a worker whose IAM policy lacks the folder says so, instead of failing', async () => {
  const elsewhere = await cloud.bucket('not-in-the-policy');
  const describe = accessMutations(pki, { bucket: elsewhere })['actor.describe'];
  const { keyProblem = '', ...rest } = await inActivity(() => describe({ aws: '' }));
  assert.match(keyProblem, /^Cannot use "approvals\/private-key\.json": AccessDenied/);
  assert.deepEqual(rest, {});
});

test('old spent proofs are deleted, and the public key is withdrawn with the policy', async () => {
  const proof = await sign();
  await verify(proof);
  const marker = (ageMs: number): string =>
    spentProofKey({ nonce: proof.claim.nonce, expiresAt: new Date(Date.now() - ageMs).toISOString() });
  const old = marker(2 * HOUR);
  const recent = marker(20 * MINUTE);
  for (const key of [old, recent]) await putObject(pki.s3, { bucket, key }, '{}', undefined, { signal });
  await maintainProofStore(pki, { bucket, wantsProofs: false }, signal);
  const kept = await keysBelow(SPENT_PROOFS_FOLDER);
  assert.deepEqual(
    [old, recent, spentProofKey(proof.claim)].map((key) => kept.includes(key)),
    [false, true, true],
  );
  assert.equal(await readProofPublicKey(cloud.clients, bucket), undefined);
  await maintainProofStore(pki, { bucket, wantsProofs: true }, signal);
  assert.equal(await readProofPublicKey(cloud.clients, bucket), publicKey);
});
