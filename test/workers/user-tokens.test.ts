/** The tokens of docs/control-plane/users.md, with an STS that is held in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MINUTE } from '../../domain/durations.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { CHALLENGE_HEADER, loginSignedText } from '../../domain/users/protocol.ts';
import { TokenVerifier } from '../../workers/zone-proxy/users/tokens.ts';

const AUDIENCE = { address: 'proxy.example.com:7235', bucket: 'zones' };
const PEER = '192.0.2.1:5000';
const SIGNED = 'SignedHeaders=host;x-zonewright-proves';

function createProxy(answer = () => ({ Arn: 'alice' })) {
  const state = { now: 0, stsCalls: 0 };
  const verifier = new TokenVerifier(
    { send: async () => answer(++state.stsCalls) },
    AUDIENCE,
    () => state.now,
  );
  const signerOf = (token, peer = PEER) =>
    verifier.signerOf({ getPeer: () => peer, metadata: { get: () => [token] } });
  async function sign({ peer = PEER, audience = AUDIENCE, authorization = SIGNED } = {}) {
    const [challenge] = await signerOf(undefined, peer).catch(({ metadata }) =>
      metadata.get(CHALLENGE_HEADER),
    );
    return JSON.stringify({
      challenge,
      headers: { authorization, 'x-zonewright-proves': sha256Hex(loginSignedText(audience, challenge)) },
    });
  }
  return { state, signerOf, sign };
}

test('a token is valid for five minutes, at one proxy process, from one address and port', async () => {
  const { state, signerOf, sign } = createProxy();
  const token = await sign();
  state.now = 5 * MINUTE - 1;
  assert.equal(await signerOf(token), 'alice');
  await assert.rejects(signerOf(token, '192.0.2.1:5001'), /another connection/);
  await assert.rejects(createProxy().signerOf(token), /another connection/);
  state.now += 1;
  await assert.rejects(signerOf(token), /has expired/);
});

test('the signature must cover the name of this control plane', async () => {
  const { signerOf, sign } = createProxy();
  for (const change of [
    { audience: { ...AUDIENCE, bucket: 'other' } },
    { authorization: 'SignedHeaders=host' },
    { authorization: `${SIGNED}, SignedHeaders=host` },
  ])
    await assert.rejects(signerOf(await sign(change)), /another control plane/);
});

test('a signature that STS rejects identifies no user', async () => {
  const error = Object.assign(new Error(), {
    name: 'SignatureDoesNotMatch',
    $fault: 'client',
    $metadata: { httpStatusCode: 403 },
  });
  const { signerOf, sign } = createProxy(() => Promise.reject(error));
  await assert.rejects(signerOf(await sign()), /STS rejected the signature/);
});

test('one address gets 16 logins at a time, and does not block another address', async () => {
  const { signerOf, sign } = createProxy();
  const peers = [...Array.from({ length: 17 }, (_, port) => `192.0.2.1:${port}`), '192.0.2.2:1'];
  const tokens = await Promise.all(peers.map((peer) => sign({ peer })));
  const results = await Promise.allSettled(peers.map((peer, at) => signerOf(tokens[at], peer)));
  assert.deepEqual(
    peers.filter((_, at) => results[at].status === 'rejected'),
    ['192.0.2.1:16'],
  );
});

test('STS is asked once for each of the last 2,000 tokens', async () => {
  const { state, signerOf, sign } = createProxy();
  const token = await sign();
  const use = (number) => signerOf(token.replace(SIGNED, `${SIGNED}, Signature=${number}`));
  for (let number = 0; number <= 2_000; number++) await use(number);
  await use(1);
  assert.equal(state.stsCalls, 2_001);
  await use(0);
  assert.equal(state.stsCalls, 2_002);
});
