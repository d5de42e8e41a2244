/** What a border does for hosts that are not EC2, with a real zone store. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { hostHandler } from '../../activities/machine/host-handler.ts';
import { OWN_KEYS } from '../../agents/host/relayed-store.ts';
import { openMachineStore, type MachineStore } from '../../agents/host/store.ts';
import { handleRelayRequest, type RelayRequest } from '../../agents/relay/relay.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { effectRunner, someOwner } from '../activities/run-effect.ts';
import { ADMIN, REGION } from '../sandbox/aws-front.ts';

const PLACE = { zone: 'zone03', region: REGION, bucket: 'store', storePrefix: '' };
const ADDRESS = '192.168.10.5';

suite('a host', () => {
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

  async function invited(forMs = 600_000) {
    const id = `i-ffff${String(++count).padStart(12, '0')}`;
    const hosts = effectRunner('host', hostHandler(cloud.clients, PLACE));
    const plan = {
      id,
      zone: PLACE.zone,
      address: ADDRESS,
      prefix: `machines/ROLE:${id}/`,
      tokenSha256: sha256Hex('token'),
      expiresAt: new Date(Date.now() + forMs).toISOString(),
    };
    const input = { owner: someOwner(), plan };
    const known = await hosts.create(input);
    const ask = async (key: string, asked: Partial<RelayRequest> = {}) =>
      (
        await handleRelayRequest(store, PLACE, {
          path: `/${id}/${key}`,
          from: ADDRESS,
          bearer: 'secret',
          ...asked,
        })
      ).join(' ');
    const claim = (secret = 'secret', asked = {}) =>
      ask('claim', { bearer: 'token', body: sha256Hex(secret), ...asked });
    return {
      plan,
      ask,
      claim,
      ready: () => hosts.ready({ ...input, known }),
      remove: () => hosts.delete(input),
    };
  }

  test('gives its token once, from its address, for a secret of its own', async () => {
    const { claim, ask, ready } = await invited();
    assert.match(await ask(OWN_KEYS.certificates), /^403/);
    assert.match(await claim('secret', { bearer: 'guess' }), /^403 that is not its token/);
    assert.match(await claim('secret', { from: '192.168.10.6' }), /^403 it was invited at another address/);
    await assert.rejects(ready(), /for somebody to run its script/);
    assert.deepEqual(
      [await claim(), await claim(), await claim('other')],
      ['200 ', '200 ', '403 its token has been used'],
    );
    assert.match(await ask(OWN_KEYS.certificates, { bearer: 'token' }), /^403/);
    await ready();
  });

  test('is the only one of several that come at the same moment', async () => {
    const { claim } = await invited();
    const answers = await Promise.all(
      ['a', 'b', 'c'].map((secret) => claim(secret).catch(() => 'refused by S3')),
    );
    assert.equal(answers.filter((answer) => answer === '200 ').length, 1);
  });

  test('comes too late', async () => {
    const { claim, ready } = await invited(-1);
    assert.match(await claim(), /^403 its token has expired/);
    await assert.rejects(ready(), { type: 'GateFailed' });
  });

  test('asks in its own prefix and nowhere else, until it is removed', async () => {
    const { plan, claim, ask, remove } = await invited();
    await claim();
    await ask(OWN_KEYS.request('kubelet'), { body: 'request' });
    assert.equal(await store.get(`${plan.prefix}csr/kubelet.pem`), 'request');
    assert.equal(await ask(OWN_KEYS.certificates), '404 ');
    await store.put(`${plan.prefix}certificates.json`, 'signed');
    assert.equal(await ask(OWN_KEYS.certificates), '200 signed');
    assert.match(await ask(OWN_KEYS.certificates, { body: 'forged' }), /^403/);
    for (const key of [
      'zones/zone03/fence.json',
      `${OWN_KEYS.prefix}../other/certificates.json`,
      OWN_KEYS.secrets('../../x'),
    ])
      for (const body of [undefined, 'x']) assert.match(await ask(key, { body }), /^403/, key);
    await remove();
    for (const answer of [await ask(OWN_KEYS.certificates), await claim()]) assert.match(answer, /^410/);
  });
});
