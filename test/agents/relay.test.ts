/** Tests the border's relay for hosts that are not EC2 instances, with a real zone store. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { externalHostHandler } from '../../activities/machine/host-handler.ts';
import { RELAYED_STORE_KEYS } from '../../agents/host/relayed-store.ts';
import { openMachineStore, type MachineStore } from '../../agents/host/store.ts';
import { handleRelayRequest, type RelayRequest } from '../../agents/relay/relay.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { handlerRunner, uniqueOwner } from '../activities/run-handler.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const PLACE = { zone: 'zone03', region: REGION, bucket: 'store', storePrefix: '' };
const ADDRESS = '192.168.10.5';

suite('a host that joins through the relay', () => {
  let cloud: Cloud;
  let store: MachineStore;
  let count = 0;
  before(async () => {
    cloud = await startCloud();
    await cloud.bucket(PLACE.bucket);
    Object.assign(process.env, {
      AWS_ENDPOINT_URL: cloud.front.url,
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
    });
    store = await openMachineStore(PLACE);
  });
  after(() => cloud.stop());

  async function inviteHost(forMs = 600_000) {
    const id = `i-ffff${String(++count).padStart(12, '0')}`;
    const hosts = handlerRunner('host', externalHostHandler(cloud.clients, PLACE));
    const plan = {
      id,
      zone: PLACE.zone,
      address: ADDRESS,
      prefix: `machines/ROLE:${id}/`,
      tokenSha256: sha256Hex('token'),
      expiresAt: new Date(Date.now() + forMs).toISOString(),
    };
    const input = { owner: uniqueOwner(), plan };
    const known = await hosts.create(input);
    const send = async (key: string, overrides: Partial<RelayRequest> = {}) =>
      (
        await handleRelayRequest(store, PLACE, {
          path: `/${id}/${key}`,
          from: ADDRESS,
          bearer: 'secret',
          ...overrides,
        })
      ).join(' ');
    const claim = (secret = 'secret', overrides = {}) =>
      send('claim', { bearer: 'token', body: sha256Hex(secret), ...overrides });
    return {
      plan,
      ask: send,
      claim,
      ready: () => hosts.ready({ ...input, known }),
      remove: () => hosts.delete(input),
    };
  }

  test('exchanges its token for its own secret once, and only from the invited address', async () => {
    const { claim, ask: send, ready } = await inviteHost();
    assert.match(await send(RELAYED_STORE_KEYS.certificates), /^403/);
    assert.match(await claim('secret', { bearer: 'guess' }), /^403 wrong join token for this host/);
    assert.match(
      await claim('secret', { from: '192.168.10.6' }),
      /^403 the request came from \S+, but the join script was issued for a different address/,
    );
    await assert.rejects(ready(), /for the script to be run/);
    assert.deepEqual(
      [await claim(), await claim(), await claim('other')],
      ['200 ', '200 ', '403 cannot admit the host: its token has been used'],
    );
    assert.match(await send(RELAYED_STORE_KEYS.certificates, { bearer: 'token' }), /^403/);
    await ready();
  });

  test('is admitted only once if several claims race', async () => {
    const { claim } = await inviteHost();
    const answers = await Promise.all(
      ['a', 'b', 'c'].map((secret) => claim(secret).catch(() => 'refused by S3')),
    );
    assert.equal(answers.filter((answer) => answer === '200 ').length, 1);
  });

  test('is rejected after its token has expired', async () => {
    const { claim, ready } = await inviteHost(-1);
    assert.match(await claim(), /^403 cannot admit the host: its token has expired/);
    await assert.rejects(ready(), { type: 'GateFailed' });
  });

  test('can access only its own prefix, and nothing after it is removed', async () => {
    const { plan, claim, ask: send, remove } = await inviteHost();
    await claim();
    await send(RELAYED_STORE_KEYS.request('kubelet'), { body: 'request' });
    assert.equal(await store.get(`${plan.prefix}csr/kubelet.pem`), 'request');
    assert.equal(await send(RELAYED_STORE_KEYS.serviceAccountPublicKey, { body: 'of a director' }), '200 ');
    assert.equal(await send(RELAYED_STORE_KEYS.certificates), '404 ');
    await store.put(`${plan.prefix}certificates.json`, 'signed');
    assert.equal(await send(RELAYED_STORE_KEYS.certificates), '200 signed');
    assert.match(await send(RELAYED_STORE_KEYS.certificates, { body: 'forged' }), /^403/);
    for (const key of [
      'zones/zone03/fence.json',
      `${RELAYED_STORE_KEYS.prefix}../other/certificates.json`,
      RELAYED_STORE_KEYS.secrets('../../x'),
    ])
      for (const body of [undefined, 'x']) assert.match(await send(key, { body }), /^403/, key);
    await remove();
    for (const answer of [await send(RELAYED_STORE_KEYS.certificates), await claim()])
      assert.match(answer, /^410/);
  });
});
